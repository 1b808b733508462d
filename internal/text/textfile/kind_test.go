package textfile_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/text/textfile"
)

// zipped is an archive of files that have nothing in them but a word.
func zipped(t *testing.T, names ...string) string {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range names {
		f, err := w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write([]byte("application/vnd.oasis.opendocument.spreadsheet")); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestKindOf(t *testing.T) {
	var packed, tarred bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write([]byte("a\nb\n"))
	_ = z.Close()
	a := tar.NewWriter(&tarred)
	_ = a.WriteHeader(&tar.Header{Name: "a.csv", Mode: 0o644})
	_ = a.Close()
	for _, c := range []struct{ name, head, is, remedy string }{
		{"list.csv.gz", packed.String(), "compressed with gzip", "`gzip -dc list.csv.gz > list.csv`, then use list.csv"},
		{"list.gz", packed.String(), "compressed with gzip", "`gzip -dc list.gz > list.txt`"},
		{"my list.csv.gz", packed.String(), "compressed with gzip", "`gzip -dc \"my list.csv.gz\" > \"my list.csv\"`"},
		{"all.tar.gz", packed.String(), "compressed with gzip", "`tar -xf all.tar.gz`"},
		{"a.tar", tarred.String(), "a tar archive", "`tar -xf a.tar`"},
		{"a.csv.bz2", "BZh91AY&SY", "compressed with bzip2", "bzip2 -dc"},
		{"a.csv.xz", "\xfd7zXZ\x00\x00", "compressed with xz", "xz -dc"},
		{"a.csv.zst", "\x28\xb5\x2f\xfd\x04", "compressed with zstd", "zstd -dc"},
		{"a.zip", zipped(t, "a.csv"), "a zip archive", "`unzip a.zip`"},
		{"a.xlsx", zipped(t, "[Content_Types].xml", "_rels/.rels", "xl/workbook.xml"), "a workbook (xlsx)", "as CSV in UTF-8"},
		{"a.ods", zipped(t, "mimetype", "content.xml"), "a workbook (ods)", "as CSV in UTF-8"},
		{"a.docx", zipped(t, "[Content_Types].xml", "word/document.xml"), "an Office document", "plain text"},
		{"a.xls", "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00", "a workbook or document", "as CSV in UTF-8"},
		{"a.db", "SQLite format 3\x00", "an SQLite database", "CSV"},
		{"a.txt", "\xff\xfea\x00\n\x00", "UTF-16 text", "save the file as UTF-8"},
		{"a.txt", "a\x00,\x00b\x00\n\x00", "UTF-16 text", "save the file as UTF-8"},
		{"a.txt", "\xff\xfe\x00\x00a\x00\x00\x00", "UTF-32 text", "save the file as UTF-8"},
	} {
		got, ok := textfile.KindOf([]byte(c.head))
		if remedy := got.Remedy(c.name); !ok || !strings.HasPrefix(got.Is, c.is) || !strings.Contains(remedy, c.remedy) {
			t.Errorf("%s: it is %q; %q, want %q; %q", c.name, got.Is, remedy, c.is, c.remedy)
		}
	}
	for _, text := range []string{"", "a", "id,name\n1,x\n", "\ufeffid\r\n", "BZh is a word", "PK\n", "M\xfcller\n", "\x00"} {
		if got, ok := textfile.KindOf([]byte(text)); ok {
			t.Errorf("%q: it is %s, want text", text, got.Is)
		}
	}
}
