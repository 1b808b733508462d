package coordinator_test

import (
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestMetricsCountTheBytesOfClientsAndPeers(t *testing.T) {
	c := startNode(t, t.TempDir())
	const request = "GET /healthz HTTP/1.0\r\n\r\n"
	for port, address := range map[string]string{"client": strings.TrimPrefix(c.Info().URL, "http://"), "peer": c.Info().Raft} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		response, err := io.ReadAll(conn)
		if err != nil || len(response) == 0 {
			t.Fatalf("the %s port answered %q, %v", port, response, err)
		}
		text := ask(c, "/metrics", here).Body.String()
		for direction, want := range map[string]int{"received": len(request), "sent": len(response)} {
			name := "sheaf_" + port + "_" + direction + "_bytes_total"
			if got := regexp.MustCompile(`(?m)^` + name + ` (.*)$`).FindStringSubmatch(text); got == nil || got[1] != strconv.Itoa(want) {
				t.Errorf("%s is %q, want %d", name, got, want)
			}
		}
	}
}
