package publisher

import (
	"bytes"
)

// What tables need to reach directly.
var AppName = appName

// ParseJobFile reads a job file without looking for the files that it names.
func ParseJobFile(b []byte, path, dir string) (*JobFile, error) {
	f, mistakes := parseJobFile(b, path, dir)
	return f.unless(mistakes)
}

// DecodeManifest reads a manifest, and says whether it was altered.
func DecodeManifest(b []byte) (m *Manifest, damaged, err error) { return decodeManifest(b) }

// Encode is the manifest's one form.
func (m *Manifest) Encode() ([]byte, error) { return m.encode() }

// ReadResults reads a file of results of a level with that many tasks.
func ReadResults(b []byte, tasks uint64) (lines []ResultLine, err error) {
	_, err = tallyResults(bytes.NewReader(b), tasks, func(l *ResultLine) error {
		lines = append(lines, *l)
		return nil
	})
	return lines, err
}

// EncodeResults is what a fetch writes of results.
func EncodeResults(lines []ResultLine) []byte {
	var b bytes.Buffer
	for i := range lines {
		if err := encodeLine(&b, &lines[i]); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

// MaxResultLine bounds a line.
const MaxResultLine = maxResultLine

// DecodeErrata reads errata.ndjson.
var DecodeErrata = decodeErrata

// DecodeChainManifest reads the manifest of a chain's folder.
var DecodeChainManifest = decodeChainManifest

// Encode is the manifest's one form.
func (m *ChainManifest) Encode() ([]byte, error) { return m.encode() }

// parseJobFile reads a job file in the folder dir. With mistakes, the job file is what could be read.
func parseJobFile(b []byte, path, dir string) (*JobFile, []Mistake) {
	f := &JobFile{Path: path, Dir: dir}
	return f, f.parse(b)
}
