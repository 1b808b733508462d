package index

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func configure(t *testing.T, variable, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	err := os.WriteFile(path, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(variable, path)
}

func TestLoad(t *testing.T) {
	for _, entry := range os.Environ() {
		if name := regexp.MustCompile(`^(PIP|UV|CONDA|MAMBA)\w*`).FindString(entry); name != "" {
			t.Setenv(name, "")
		}
	}
	expect := func(variable string) *Settings {
		t.Helper()
		s, err := Load(t.Context())
		if err != nil || !slices.Contains(s.UVVariables(), variable) {
			t.Fatalf("got %+v, %v; want %s", s, err, variable)
		}
		return s
	}
	configure(t, "UV_CONFIG_FILE", "")
	configure(t, "PIP_CONFIG_FILE", "[global]\r\nindex_url = https://file.example\r\n[install]\r\nextra-index-url =\r\n  https://a.example\r\n  https://b.example\r\n")
	expect("UV_DEFAULT_INDEX=https://file.example")
	expect("UV_INDEX=https://a.example https://b.example")
	t.Setenv("PIP_INDEX_URL", "https://variable.example")
	expect("UV_DEFAULT_INDEX=https://variable.example")
	configure(t, "UV_CONFIG_FILE", "[[index]]\nname = 'lab'\nurl = 'https://uv.example'\ndefault = true")
	configure(t, "CONDARC", "ssl_verify: false\ncustom_channels: {conda-forge: 'https://mirror.example/cloud/'}")
	conda := expect("UV_DEFAULT_INDEX=lab=https://uv.example").Conda
	if conda.ChannelURL("conda-forge") != "https://mirror.example/cloud/conda-forge" || !conda.Insecure() {
		t.Errorf("got %+v", conda)
	}
	configure(t, "PIP_CONFIG_FILE", "[global]\nsecret\n")
	_, err := Load(t.Context())
	if err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("a broken file gave %v", err)
	}
}

func TestRedact(t *testing.T) {
	for _, address := range []string{"ada:secret@%s/simple", "a@b:sec@ret@%s", "ada:sec/ret@%s/x", "%s/t/secret/channel", "%s?token=secret", "%s/repo@secret"} {
		got := Redact("at `https://" + fmt.Sprintf(address, "lab.example:81") + "`, it failed")
		if got != "at `https://lab.example:81`, it failed" {
			t.Errorf("%s became %s", address, got)
		}
	}
}

func TestCredentials(t *testing.T) {
	configure(t, "NETRC", "# machine b.example\nmachine n.example\n login ada password p#w\ndefault login all password all")
	t.Setenv("UV_INDEX_MY_LAB_PASSWORD", "named")
	indexes := []Index{{URL: "https://one:1@a.example/one"}, {URL: "https://two:2@a.example/two"}, {Name: "my-lab", URL: "https://c.example"}}
	for address, want := range map[string]string{
		"https://a.example/two/x": "two:2", "http://a.example/two/x": "", "https://b.example": "", "https://c.example": ":named", "https://n.example": "ada:p%23w",
	} {
		u, _ := url.Parse(address)
		if got := Credentials(t.Context(), u, indexes).String(); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func FuzzNetrc(f *testing.F) {
	f.Add("machine a login b password c", "a")
	f.Fuzz(func(t *testing.T, text, host string) {
		if netrcLogin(text, host) != nil && !strings.Contains(text, host) {
			t.Fatal("returned the login of another host")
		}
	})
}
