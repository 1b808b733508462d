package image

import (
	"os"
	"slices"
	"strings"
)

// apptainerDir holds the settings of an image that Apptainer or Singularity has built. They are shell scripts, which
// the programs under actions run before a command.
const apptainerDir = "/.singularity.d/"

// CheckApptainer refuses a command that would run without the image's Apptainer settings.
func (s *Saved) CheckApptainer(command []string) error {
	appliesThem := func(word string) bool { return strings.Contains(word, apptainerDir) }
	if s.tree.find(apptainerDir+"env") == nil || slices.ContainsFunc(command, appliesThem) {
		return nil
	}
	return refuse("has Apptainer's settings, such as %%environment, which this command would ignore; "+
		"put %[1]sactions/exec before the command, or use %[1]sactions/run for the %%runscript", apptainerDir)
}

// isSIF reports whether a regular file is in Apptainer's own format.
func isSIF(file string) bool {
	const magic, at = "SIF_MAGIC", 32
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	b := make([]byte, len(magic))
	_, _ = f.ReadAt(b, at) // what is missing stays zero
	return string(b) == magic
}

var errSIF = refuse("is an Apptainer image (SIF), which Sheaf cannot unpack; convert it with:\n" +
	"  apptainer build --sandbox root IMAGE.sif && tar -C root -cf image.tar .")
