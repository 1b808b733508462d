package formats

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// What a scheduler says of the application.
const (
	AppName = "sheaf"
	// APIVersion makes the client speak through a mapped file, and tell its process id in place of a heartbeat.
	APIVersion = "7.20.5"
)

// Platform is a system and processor in BOINC's words.
type Platform string

// Anonymous is what a client names as its platform if its owner supplies the programs.
const Anonymous Platform = "anonymous"

var platforms = map[Platform]task.Platform{
	"x86_64-pc-linux-gnu":       {OS: "linux", Arch: "amd64"},
	"aarch64-unknown-linux-gnu": {OS: "linux", Arch: "arm64"},
	"x86_64-apple-darwin":       {OS: "darwin", Arch: "amd64"},
	"arm64-apple-darwin":        {OS: "darwin", Arch: "arm64"},
	"windows_x86_64":            {OS: "windows", Arch: "amd64"},
	"windows_arm64":             {OS: "windows", Arch: "arm64"},
}

// PlatformOf is BOINC's name for a system and processor in Go's words, or "".
func PlatformOf(system task.Platform) Platform {
	for name, p := range platforms {
		if p == system {
			return name
		}
	}
	return ""
}

// System is the platform in Go's words; zero if Sheaf has no application for it.
func (p Platform) System() task.Platform { return platforms[p] }

// ListName is the file in a signed folder that lists the others.
const ListName = "application.json"

const (
	listFormat = 1
	appsFormat = 2       // of a list with Apps
	maxList    = 1 << 20 // bytes
)

// Application is a folder that `sheaf operator boinc sign` made: Sheaf's program for each platform, with signatures.
// It holds no secret. The programs are copies, so an upgrade of the coordinator changes nothing of them.
type Application struct {
	Format   int           `json:"format"`
	Key      PublicKey     `json:"key"`
	Earlier  []Endorsement `json:"earlier_keys,omitempty"`
	Versions []Version     `json:"versions"` // the newest of each platform
	Apps     []App         `json:"apps,omitempty"`

	dir string
}

// Endorsement has the clients that know an earlier key take the present one.
type Endorsement struct {
	Key       PublicKey `json:"key"`
	Signature Signature `json:"signature"` // by Key, over the present key
}

// Version is what BOINC calls an app version. It has one file, its main program.
type Version struct {
	Platform Platform `json:"platform"`
	Number   int      `json:"number"` // BOINC's version_num; it rises whenever the program changes
	Sheaf    string   `json:"sheaf"`  // the program's own version
	Meter    uint16   `json:"meter"`  // the newest that it knows: protocol.Exchange.Meter
	Signed
}

// Signed is a file that clients check against the code-signing key.
type Signed struct {
	File      string      `json:"file"` // its name in the folder, and on clients
	Size      int64       `json:"size"` // bytes
	SHA256    task.Digest `json:"sha256"`
	MD5       MD5         `json:"md5"`
	Signature Signature   `json:"signature"` // BOINC's file_signature
	Path      string      `json:"-"`         // on this machine, if it is here
}

// Files returns all files that the list names. Versions may share a file, which is then returned for each of them.
func (a *Application) Files() (files []*Signed) {
	for i := range a.Versions {
		files = append(files, &a.Versions[i].Signed)
	}
	for _, app := range a.Apps {
		for _, v := range app.Versions {
			for i := range v.Files {
				files = append(files, &v.Files[i].Signed)
			}
		}
	}
	return files
}

// Label returns the version's number as BOINC shows it, such as 1.01.
func (v Version) Label() string { return fmt.Sprintf("%d.%02d", v.Number/100, v.Number%100) }

var programName = lazyregexp.New(`^sheaf_[0-9]{1,9}_[0-9a-f]{12}_[a-z0-9_-]{1,40}(\.exe)?$`)

// OpenApplication reads a signed folder, and checks every program against its signature. Where nothing was signed yet,
// the error wraps fs.ErrNotExist.
func OpenApplication(ctx context.Context, dir string) (*Application, error) {
	a, err := readList(ctx, dir)
	if err != nil {
		return nil, err
	}
	for _, v := range a.Files() {
		v.Path = filepath.Join(dir, v.File)
		found, err := Measure(v.Path)
		if err != nil {
			// Not wrapped: a folder that lacks a program is damaged, not missing.
			return nil, fmt.Errorf("%v; copy the whole signed directory again", err)
		}
		if found.Size != v.Size || found.SHA256 != v.SHA256 || found.MD5 != v.MD5 {
			return nil, fmt.Errorf("%s is not the program that was signed; copy the signed directory again", v.Path)
		}
	}
	return a, nil
}

func readList(ctx context.Context, dir string) (*Application, error) {
	path := filepath.Join(dir, ListName)
	b, err := fsutil.ReadSmall(ctx, path, maxList)
	if err != nil {
		return nil, err
	}
	a, err := DecodeList(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; restore the signed directory from a coordinator or a backup", path, err)
	}
	a.dir = dir
	return a, nil
}

// DecodeList reads the text of a list, and checks its signatures.
func DecodeList(b []byte) (*Application, error) {
	a := &Application{}
	if err := json.Unmarshal(b, a); err != nil {
		return nil, malformed("%w", err)
	}
	if a.Format != listFormat && a.Format != appsFormat {
		return nil, malformed("it has format %d, but this version of Sheaf reads formats %d and %d", a.Format, listFormat, appsFormat)
	}
	if len(a.Versions)+len(a.Apps) == 0 || len(a.Earlier) >= MaxKeys {
		return nil, malformed("it lists %d programs and %d earlier keys", len(a.Versions), len(a.Earlier))
	}
	for _, e := range a.Earlier {
		if err := e.Key.Verify(a.Key.MD5(), e.Signature); err != nil {
			return nil, malformed("earlier key %s: %w", e.Key.Fingerprint(), err)
		}
	}
	for i, v := range a.Versions {
		if !v.Platform.System().Native() || a.For(v.Platform) != &a.Versions[i] {
			return nil, malformed("platform %.60q is unknown or listed twice", v.Platform)
		}
		if v.Number < 1 || !programName.MatchString(v.File) {
			return nil, malformed("invalid program name or version: %.100q, version %d", v.File, v.Number)
		}
	}
	if err := a.checkApps(); err != nil {
		return nil, malformed("%w", err)
	}
	for _, v := range a.Files() {
		if err := a.Key.Verify(v.MD5, v.Signature); err != nil {
			return nil, malformed("%s: %w", v.File, err)
		}
	}
	return a, nil
}

// List returns the text of the application's list.
func (a *Application) List() []byte {
	list, _ := json.MarshalIndent(a, "", "  ") // no field can fail
	return append(list, '\n')
}

// CheckReplaces returns why clients that have an earlier application, which may be nil, could not change to this one.
func (a *Application) CheckReplaces(old *Application) error {
	if old == nil {
		return nil
	}
	if _, _, known := a.KeyFor(string(old.Key)); !known {
		return fmt.Errorf("attached clients trust key %s, but the new application does not match: %w, %s", old.Key.Fingerprint(), ErrOtherKey, a.Key.Fingerprint())
	}
	for _, was := range old.Versions {
		if v := a.For(was.Platform); v == nil || v.Number < was.Number || v.Number == was.Number && v.SHA256 != was.SHA256 {
			return fmt.Errorf("clients already have version %s for %s, and this application has no newer version; sign the programs again, using the directory that contains the clients' version", was.Label(), was.Platform)
		}
	}
	return a.checkReplacesApps(old)
}

// For returns the version for the first of a client's platforms that has one, or nil.
func (a *Application) For(platforms ...Platform) *Version {
	for _, p := range platforms {
		if i := slices.IndexFunc(a.Versions, func(v Version) bool { return v.Platform == p }); i >= 0 {
			return &a.Versions[i]
		}
	}
	return nil
}

// KeyFor answers the code_sign_key of a request with the code_sign_key and the code_sign_key_signature of the reply.
// What is empty is left out. A client whose key is not known can verify no program, and has to attach again.
func (a *Application) KeyFor(has string) (key PublicKey, endorsed Signature, known bool) {
	switch has := PublicKey(strings.TrimSpace(has)); has {
	case a.Key:
		return "", "", true
	case "":
		return a.Key, "", true
	default:
		for _, e := range a.Earlier {
			if e.Key == has {
				return a.Key, e.Signature, true
			}
		}
		return "", "", false
	}
}

// IsSheaf reports whether the file is one of Sheaf's own programs.
func (f *Signed) IsSheaf() bool { return programName.MatchString(f.File) }

// Open opens a program by Version.File; the caller closes it. Any program in the folder will do, also one that was
// signed earlier or since: while coordinators get a folder in turn, one may name a version that another must serve.
func (a *Application) Open(name string) (*os.File, error) {
	if !programName.MatchString(name) {
		return nil, fs.ErrNotExist
	}
	return os.Open(filepath.Join(a.dir, name))
}

// Measure returns the size and the digests of a file.
func Measure(path string) (v Signed, err error) {
	v.File, v.Path = filepath.Base(path), path
	f, err := os.Open(path)
	if err != nil {
		return v, err
	}
	defer f.Close()
	sum := hashing.New()
	v.MD5, err = SumMD5(io.TeeReader(f, sum))
	v.SHA256, v.Size = sum.Digest(), sum.Size
	return v, err
}
