package statement_test

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/text/encoding/charmap"

	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
)

type signer struct{ key note.Signer }

func (s signer) Sign(heading string, content any) ([]byte, error) {
	return publiclog.SignDocument(s.key, heading, content)
}

func issue(t testing.TB, seed string) (statement.Statement, string) {
	private, public, _ := note.GenerateKey(strings.NewReader(strings.Repeat(seed, 32)), "south")
	key, _ := note.NewSigner(private)
	log := publiclog.Checkpoint{Origin: "south", Size: 7}
	checkpoint, _ := note.Sign(&note.Note{Text: log.Text()}, key)
	amount := statement.Estimate(protocol.Given{Results: 600, Credit: 2_222_222_222})
	s := statement.Statement{
		Cluster: statement.Party{Kind: statement.Cluster, Name: "South", Key: public}, Giver: statement.Party{Kind: statement.Account, Name: "Universität Á&M"},
		Issued: time.Date(2026, 4, 2, 0, 0, 0, 0, time.UTC), Checkpoint: string(checkpoint),
		Rows:        []statement.Row{{Month: "2026-03", Project: "folding", Amount: amount}, {Month: "2025-12", Project: "primes", Amount: amount}},
		NotItemised: statement.Estimate(protocol.Given{Results: 2, Credit: 36}),
	}
	s.Summarise()
	file, err := s.Sign(signer{key})
	if err != nil {
		t.Fatal(err)
	}
	return s, string(file)
}

func TestCitation(t *testing.T) {
	s, file := issue(t, "a")
	want := "From December 2025 to March 2026, the machines of Universität Á&M contributed 1,200 valid results (4,444,444,444 credits, " +
		"an estimated 1,230 core-hours) to 2 projects at South, according to that Sheaf cluster's signed statement of 2 April 2026. " +
		"Another 2 valid results (36 credits, an estimated 0.00001 core-hours) predate the cluster's monthly records, and are not itemised."
	if s.Citation != want || !strings.Contains(file, want) {
		t.Errorf("got  %s\nwant %s", file, want)
	}
}

func TestStatementSurvivesMailAndWindows(t *testing.T) {
	want, file := issue(t, "a")
	crlf := strings.ReplaceAll(file, "\n", "\r\n")
	console, _ := charmap.CodePage437.NewDecoder().String(crlf)
	ansi, _ := charmap.Windows1252.NewEncoder().String(crlf)
	redirected, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+console)))
	for name, text := range map[string]string{
		"as issued": file, "CRLF": crlf, "BOM": "\ufeff" + file, "blank lines": "\n" + crlf + "\r\n\r\n", "no last newline": file[:len(file)-1],
		"padded lines": strings.ReplaceAll(file, "\n", " \n"), "ANSI": ansi, "PowerShell": string(redirected),
		"read as ANSI": strings.NewReplacer("—", "â€”", "ä", "Ã¤", "Á", "Ã\u0081").Replace(file),
	} {
		got, err := statement.Open([]byte(text), want.Cluster.Key)
		if err != nil || !reflect.DeepEqual(got.Statement, want) || got.Log.Size != 7 || !statement.Resembles([]byte(text)) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestEveryEditIsDetected(t *testing.T) {
	s, file := issue(t, "a")
	_, forged := issue(t, "b")
	_, otherSignature, _ := strings.Cut(forged, "\n\n")
	edits := []string{"", file[:len(file)/2], file + "P.S.\n", "Note\n" + file, file + file, file + otherSignature}
	for i := range len(file) - 1 {
		edited := []byte(file)
		edited[i]++
		edits = append(edits, string(edited))
	}
	for _, text := range edits {
		if _, err := statement.Open([]byte(text), ""); err == nil {
			t.Fatalf("accepted:\n%s", text)
		}
	}
	if _, err := statement.Open([]byte(forged), s.Cluster.Key); err == nil {
		t.Error("accepted a statement that was signed with another key")
	}
}

func TestPeriod(t *testing.T) {
	year, err := statement.ParsePeriod("2026", "2026")
	if err != nil || !year.Contains("2026-01") || !year.Contains("2026-12") || year.Contains("2025-12") || year.Contains("2027-01") {
		t.Errorf("the year 2026 is %+v, %v", year, err)
	}
	for _, ends := range [][2]string{{"2026-13", ""}, {"", "2026-03-15"}, {"2026-3", ""}, {"2026-04", "2026-03"}, {"June", ""}} {
		if _, err := statement.ParsePeriod(ends[0], ends[1]); err == nil {
			t.Errorf("accepted %q", ends)
		}
	}
}

func FuzzOpen(f *testing.F) {
	want, file := issue(f, "a")
	f.Add([]byte(file))
	f.Add(bytes.ToUpper([]byte(file)))
	f.Fuzz(func(t *testing.T, file []byte) {
		got, err := statement.Open(file, want.Cluster.Key)
		if err == nil && !reflect.DeepEqual(got.Statement, want) {
			t.Errorf("accepted %+v", got)
		}
	})
}
