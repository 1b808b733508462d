package formats

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

const linux, windows Platform = "x86_64-pc-linux-gnu", "windows_x86_64"

// The keys in testdata were made by BOINC's crypt_prog.
func TestBOINCsOwnKeys(t *testing.T) {
	private, public := string(must(os.ReadFile("testdata/code_sign_private"))), must(os.ReadFile("testdata/code_sign_public"))
	want := must(DecodePublicKey(public))
	for _, text := range []string{private, "\ufeff" + strings.ReplaceAll(private, "\n", "\r\n")} {
		key := must(DecodeKeys([]byte(text)))[0]
		if err := want.Verify(want.MD5(), must(key.Sign(want.MD5()))); err != nil || string(key.Public())+"\n" != string(public) {
			t.Errorf("got the key %s, and %v", key.Public(), err)
		}
	}
	for _, text := range []string{string(public), private[:len(private)-70], strings.Replace(private, "10001", "10003", 1)} {
		if _, err := DecodeKeys([]byte(text)); !errors.Is(err, ErrMalformed) {
			t.Errorf("a damaged key gives %v", err)
		}
	}
}

func TestSignaturesInBOINCsText(t *testing.T) {
	key, sum := must(NewKey()), must(SumMD5(strings.NewReader("abc")))
	public, signature := key.Public(), must(key.Sign(sum))
	if !regexp.MustCompile(`^1024\n([0-9a-f]{64}\n){7}0{59}10001\n\.$`).MatchString(string(public)) ||
		!regexp.MustCompile(`^([0-9a-f]{64}\n){4}\.$`).MatchString(string(signature)) || sum != "900150983cd24fb0d6963f7d28e17f72" {
		t.Errorf("key\n%s\nsignature\n%s\nover %s", public, signature, sum)
	}
	for want, got := range map[error]error{
		nil: public.Verify(sum, signature), ErrSignature: public.Verify(public.MD5(), signature), ErrMalformed: public.Verify(sum, signature[2:]),
	} {
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestAFolderThroughUpgradesAndRotations(t *testing.T) {
	dir, keys := filepath.Join(t.TempDir(), "signed"), Keys{must(NewKey())}
	if _, err := OpenApplication(t.Context(), dir); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("before anything is signed: %v", err)
	}
	sign := func(programs ...Program) *Application {
		must(Sign(t.Context(), dir, must(DecodeKeys(keys.Encode())), programs))
		return must(OpenApplication(t.Context(), dir))
	}
	first := sign(Program{Platform: linux, Bytes: []byte("one")}, Program{Platform: windows, Bytes: []byte("two")})
	second := sign(Program{Platform: linux, Bytes: []byte("three")}, Program{Platform: windows, Bytes: []byte("two")})
	if l, w := second.For("i686-pc-linux-gnu", linux), second.For(windows); l.Number != 101 || *w != *first.For(windows) || !strings.HasSuffix(w.File, ".exe") {
		t.Errorf("after an upgrade for Linux: %+v", second.Versions)
	}
	for a, name := range map[*Application]string{first: second.For(linux).File, second: first.For(linux).File} {
		must(0, must(a.Open(name)).Close())
	}
	for _, name := range []string{ListName, "../signed/" + first.For(linux).File, ""} {
		if _, err := second.Open(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%q is served: %v", name, err)
		}
	}

	if _, err := Sign(t.Context(), dir, Keys{must(NewKey())}, nil); !errors.Is(err, ErrOtherKey) {
		t.Errorf("with another key: %v", err)
	}
	keys = Keys{must(NewKey()), must(NewKey()), keys[0]}
	rotated := sign()
	for _, old := range keys[1:] {
		if key, endorsed, known := rotated.KeyFor("\n" + string(old.Public()) + "\n"); !known || key != keys[0].Public() || old.Public().Verify(key.MD5(), endorsed) != nil {
			t.Errorf("a client with an earlier key gets %q, %q", key, endorsed)
		}
	}
	for has, want := range map[PublicKey]PublicKey{"": rotated.Key, rotated.Key: ""} {
		if key, endorsed, known := rotated.KeyFor(string(has)); !known || key != want || endorsed != "" {
			t.Errorf("a client with %q gets %q, %q", has, key, endorsed)
		}
	}
	if _, _, known := rotated.KeyFor(string(must(NewKey()).Public())); known {
		t.Error("a stranger's key is known")
	}

	program := filepath.Join(dir, rotated.For(linux).File)
	for _, damage := range []func() error{func() error { return os.WriteFile(program, []byte("threw"), 0o644) }, func() error { return os.Remove(program) }} {
		if _, err := OpenApplication(t.Context(), must(dir, damage())); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a damaged folder: %v", err)
		}
	}
}

func FuzzKeysAndList(f *testing.F) {
	dir, keys := f.TempDir(), Keys{must(NewKey()), must(NewKey())}
	must(Sign(f.Context(), dir, keys, []Program{{Platform: linux}}))
	f.Add(keys.Encode())
	f.Add(must(os.ReadFile("testdata/code_sign_private")))
	f.Add(must(os.ReadFile("testdata/code_sign_public")))
	f.Add(must(os.ReadFile(filepath.Join(dir, ListName))))
	version := AppVersion{Platform: linux, Number: 100, Files: []AppFile{{Signed: must(Measure("testdata/code_sign_public")), OpenName: "main", Main: true}}}
	f.Add(must(Sign(f.Context(), dir, keys, nil, App{Project: "science", Name: "fold", Versions: []AppVersion{version}})).List())
	f.Fuzz(func(t *testing.T, b []byte) {
		if keys, err := DecodeKeys(b); err == nil && !strings.HasPrefix(string(keys[0].Public()), keyHead) {
			t.Error("a key without its size")
		}
		if key, err := DecodePublicKey(b); err == nil && must(DecodePublicKey([]byte(key))) != key {
			t.Error("a public key changes when it is read again")
		}
		if a, err := DecodeList(b); err == nil && slices.ContainsFunc(a.Files(), func(f *Signed) bool { return !filepath.IsLocal(f.File) }) {
			t.Errorf("it lists a file outside its folder: %s", b)
		}
	})
}
