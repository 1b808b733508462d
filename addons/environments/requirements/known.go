package requirements

import (
	_ "embed"
	"sync"

	"github.com/BurntSushi/toml"

	"github.com/sheafgrid/sheaf/addons/environments/index"
)

// Knowledge is what Sheaf knows about particular packages. known.toml explains each field.
type Knowledge struct {
	Foreign, GPU, System, Bundled, Standard, Variants, Base, Plumbing index.Names

	GPUInConda   index.Names `toml:"gpu-in-conda"`
	GPUExtras    index.Names `toml:"gpu-extras"`
	GPUBuilds    index.Names `toml:"gpu-builds"`
	CPUBuilds    index.Names `toml:"cpu-builds"`
	OtherPythons index.Names `toml:"other-pythons"`

	WellKnown index.Names `toml:"well-known"`

	MKL           string
	WithoutMKL    string   `toml:"without-mkl"`
	OptionalGPU   []string `toml:"optional-gpu"`
	LargeCompiled []string `toml:"large-compiled"`

	PipNames   map[string]string `toml:"pip-names"`
	CondaNames map[string]string `toml:"conda-names"`
	Modules    map[string]string
	Torch      map[string]string
	Libraries  map[string][]string
}

//go:embed known.toml
var knownText string

// Known returns the content of known.toml. Callers must not modify it.
var Known = sync.OnceValue(func() *Knowledge {
	var k Knowledge
	_, _ = toml.Decode(knownText, &k) // a test checks the file
	return &k
})
