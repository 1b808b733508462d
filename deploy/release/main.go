// Command release signs a release: the manifest by which clients update themselves, which it writes (see
// addons/desktop/update), and SHA256SUMS, by which people check what they downloaded. deploy/release.sh runs it.
//
//	go run ./deploy/release -new-key release.key              once; keep the file to yourself
//	go run ./deploy/release -key release.key 0.2.0 dist       programs are dist/sheaf-OS-ARCH
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"aead.dev/minisign"
	"golang.org/x/term"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
)

func main() {
	newKey := flag.String("new-key", "", "generate a private key in this `file`, and print the public key")
	keyFile := flag.String("key", "", "signing key `file`, created by -new-key or minisign -G")
	public := flag.Bool("public", false, "only print the public key")
	flag.Parse()
	var err error
	switch {
	case *newKey != "" && flag.NArg() == 0:
		err = makeKey(*newKey)
	case *keyFile != "" && *public && flag.NArg() == 0:
		err = printKey(*keyFile)
	case *keyFile != "" && flag.NArg() == 2:
		err = release(*keyFile, flag.Arg(0), flag.Arg(1))
	default:
		flag.Usage()
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// makeKey makes a key without a password. Who wants one uses minisign -G.
func makeKey(path string) error {
	public, private, err := minisign.GenerateKey(nil)
	if err != nil {
		return err
	}
	text, err := private.MarshalText()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err // an old key is never written over
	}
	_, err = f.Write(append(text, '\n'))
	if err = errors.Join(err, f.Close()); err == nil {
		fmt.Println(public)
	}
	return err
}

func printKey(path string) error {
	key, err := readKey(path)
	if err == nil {
		fmt.Println(key.Public())
	}
	return err
}

// readKey asks for the password where the key has one.
func readKey(path string) (key minisign.PrivateKey, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return key, err
	}
	if !minisign.IsEncrypted(text) {
		return key, key.UnmarshalText(text)
	}
	fmt.Fprintf(os.Stderr, "Password for %s: ", path)
	password, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	if err != nil {
		return key, fmt.Errorf("the key is protected by a password, which must be entered in a terminal: %w", err)
	}
	return minisign.DecryptKey(string(password), text)
}

var program = regexp.MustCompile(`^(sheaf|sheaf-gpu|sheaf-tray)-([a-z0-9]+)-([a-z0-9]+)(\.exe)?$`)

// release lists the programs in a folder, and signs the list.
func release(keyFile, version, dir string) error {
	m := update.Manifest{Format: 1, Program: "sheaf"}
	var err error
	if m.Version, err = protocol.ParseReleaseVersion(version); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		f, installedAs := update.File{Name: e.Name()}, e.Name()
		if parts := program.FindStringSubmatch(f.Name); parts != nil {
			installedAs, f.Platform = parts[1]+parts[4], parts[2]+"/"+parts[3]
		} else if f.Name != update.Licenses {
			continue
		}
		if f.Size, f.SHA256, err = hashing.File(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
		if strings.TrimSuffix(installedAs, ".exe") == m.Program {
			m.Files = append(m.Files, f)
		} else {
			m.Companions = append(m.Companions, update.Companion{File: f, InstalledAs: installedAs})
		}
	}
	text, err := m.Encode()
	if err != nil {
		return err
	}
	key, err := readKey(keyFile)
	if err != nil {
		return err
	}
	if err := fsutil.WriteFileAtomic(filepath.Join(dir, update.ManifestName), text, 0o644); err != nil {
		return err
	}
	if err := fsutil.WriteFileAtomic(filepath.Join(dir, download.KeyName), publicFile(key), 0o644); err != nil {
		return err
	}
	for _, name := range []string{update.ManifestName, download.SumsName} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		signature := minisign.SignWithComments(key, text, "sheaf "+version, "signature of "+name)
		if err := fsutil.WriteFileAtomic(filepath.Join(dir, name+".minisig"), signature, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// publicFile is the public half of a key, as minisign reads it.
func publicFile(key minisign.PrivateKey) []byte {
	return fmt.Appendf(nil, "untrusted comment: the key that signed this release\n%s\n", key.Public())
}
