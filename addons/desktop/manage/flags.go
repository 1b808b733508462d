package manage

import (
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
)

const (
	flagsFile   = "flags.json"
	flagsFormat = 1
)

// Flags holds the latest value that the owner gave for each of the flags that change the saved rules.
type Flags struct {
	Format      int      `json:"format"`
	Join        []string `json:"join"` // the cluster for which the projects were named
	Allow       []string `json:"allow"`
	AllowNative []string `json:"allow_native"`
	Cores       int      `json:"cores"`
	Memory      uint64   `json:"memory"`
	GPU         bool     `json:"gpu"`
	Partners    bool     `json:"partners"`
}

// LastFlags returns the flags that were saved in a data directory, or none if they cannot be read.
func LastFlags(dir string) (f Flags) {
	_, err := jsonfile.Read(filepath.Join(dir, flagsFile), &f, "every flag counts as new")
	if err != nil || f.Format != flagsFormat {
		return Flags{}
	}
	return f
}

// Save records the flags. Call it only after saving the rules that they changed.
func (f Flags) Save(dir string) error {
	f.Format = flagsFormat
	return jsonfile.Write(filepath.Join(dir, flagsFile), f)
}
