package certificates_test

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/protocol"
)

var pebble = flag.String("pebble", "", "directory with the programs pebble and pebble-challtestsrv, Let's Encrypt's test servers")

const bindingKey = "c2hlYWYncyB0ZXN0IGtleSwgd2hpY2ggaXMgbm8gc2VjcmV0-_8"

// startPebble runs an authority that resolves every name to loopback and checks it at a port. Its certificates last
// half a minute. It may require accounts to be bound with the key ID "lab" and bindingKey.
func startPebble(t *testing.T, challengePort int, bound bool) (directory string, roots *x509.CertPool) {
	if *pebble == "" {
		t.Skip("needs Let's Encrypt's test server: run it with -args -pebble DIR")
	}
	ports := must(freeport.Loopback(4))
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	start := func(name string, args ...string) {
		cmd := exec.CommandContext(t.Context(), filepath.Join(*pebble, name), args...)
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}, t.Output(), t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
	}
	own := save(t, public.Issue("127.0.0.1", nextMonth))
	config := save(t, fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q, "certificate": %q, "privateKey": %[3]q,
		"tlsPort": %d, "httpPort": %[4]d, "retryAfter": {"authz": 1, "order": 1}, "keyAlgorithm": "ecdsa",
		"externalAccountBindingRequired": %[5]t, "externalAccountMACKeys": {"lab": %[6]q},
		"profiles": {"default": {"validityPeriod": 30}}}}`, at(0), at(1), own, challengePort, bound, bindingKey))
	start("pebble-challtestsrv", "-dnsserver", at(2), "-management", at(3), "-defaultIPv6=", "-doh=", "-http01=", "-https01=", "-tlsalpn01=")
	start("pebble", "-config", config, "-dnsserver", at(2))
	for i := range ports {
		await(t, "Pebble's ports", func() bool {
			c, err := net.Dial("tcp", at(i))
			return err == nil && c.Close() == nil
		})
	}
	res := must(http.Get("https://" + at(1) + "/roots/0"))
	defer res.Body.Close()
	roots = x509.NewCertPool()
	roots.AppendCertsFromPEM(must(io.ReadAll(res.Body)))
	return "https://" + at(0) + "/dir", roots
}

func TestACMEWithPebble(t *testing.T) {
	challenges := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = challenges.Close() })
	directory, roots := startPebble(t, challenges.Addr().(*net.TCPAddr).Port, false)
	config := front.Config{
		Kind: front.ACME, Address: one, Dir: t.TempDir(), Domains: []string{"one.example"}, Directory: directory, Challenges: challenges,
	}
	f := open(t, config)
	url := serve(t, f)
	checkCallers(t, f, url, false)
	run(t, f)
	var last *x509.Certificate
	for _, what := range []string{"the first certificate", "its renewal"} {
		await(t, what, func() bool {
			if _, err := handshake(url, protocol.Address{Base: one.Base, Pin: f.Fingerprint()}.TLS(time.Now)); err != nil {
				t.Fatalf("a pinned client, before %s: %v", what, err)
			}
			chain, err := handshake(url, &tls.Config{ServerName: "one.example", RootCAs: roots, NextProtos: []string{"http/1.1"}})
			if err != nil || chain[0].Equal(last) {
				return false
			}
			last = chain[0]
			return true
		})
	}
	if restarted := open(t, config); restarted.URL() != one.Base {
		t.Errorf("after a restart, the node announces %s", restarted.URL())
	}
}

func TestAccountBindingWithPebble(t *testing.T) {
	challenges := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = challenges.Close() })
	directory, _ := startPebble(t, challenges.Addr().(*net.TCPAddr).Port, true)
	config := front.Config{Kind: front.ACME, Address: one, Domains: []string{"one.example"}, Directory: directory}
	start := func(id, key string) *port {
		t.Setenv("SHEAF_ACME_EAB_KID", id)
		t.Setenv("SHEAF_ACME_EAB_HMAC", key)
		f := open(t, config)
		run(t, f)
		return f
	}
	for id, key := range map[string]string{"": "", "lab": "AAAA" + bindingKey, "stranger": bindingKey} {
		f := start(id, key)
		await(t, "the refusal", func() bool { return f.source.LastFailure() != nil })
		if said := f.source.LastFailure().Error(); !strings.Contains(said, "SHEAF_ACME_EAB_KID") || strings.Contains(said, bindingKey) {
			t.Errorf("with the key ID %q: %s", id, said)
		}
	}
	config.Challenges = challenges
	f := start("lab\n", bindingKey+"=\n")
	await(t, "a certificate", func() bool { return f.URL() == one.Base })
}

func TestMalformedAccountBindingIsRefused(t *testing.T) {
	for _, c := range [][2]string{{"lab", ""}, {"", bindingKey}, {"lab", bindingKey + "!"}} {
		t.Setenv("SHEAF_ACME_EAB_KID", c[0])
		t.Setenv("SHEAF_ACME_EAB_HMAC", c[1])
		_, err := openPort(front.Config{Kind: front.ACME, Address: one, Dir: t.TempDir(), Authority: authority(t), Now: time.Now})
		if err == nil || !strings.Contains(err.Error(), "SHEAF_ACME_EAB_KID") || strings.Contains(err.Error(), bindingKey) {
			t.Errorf("%q: %v", c, err)
		}
	}
}
