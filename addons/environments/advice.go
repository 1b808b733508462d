package environments

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// otherStandard has the standard library's modules that neither cpython.Portable nor known.toml lists.
const otherStandard index.Names = "antigravity cProfile chunk nt this zoneinfo"

// Distribution returns the likely name of the package that provides a module, or "" for the standard library.
func Distribution(module string) string {
	known := requirements.Known()
	if known.Modules[module] != "" {
		return known.Modules[module]
	}
	name := strings.ReplaceAll(module, "_", "-")
	standard := known.Standard.Has(name) || slices.Contains(cpython.Portable, module) || otherStandard.Has(module)
	if standard && module != "numpy" || strings.HasPrefix(module, "_") {
		return ""
	}
	return strings.ToLower(name)
}

// IsWellKnown reports whether a module's name reliably identifies a public package.
func IsWellKnown(module string) bool {
	known := requirements.Known()
	return known.Modules[module] != "" || known.WellKnown.Has(Distribution(module))
}

// Distributions returns the packages for some modules, sorted and without repeats.
func Distributions(modules []string) (packages []string) {
	for _, module := range modules {
		if name := Distribution(module); name != "" {
			packages = append(packages, name)
		}
	}
	slices.Sort(packages)
	return slices.Compact(packages)
}

// FindFile returns the first requirements file in the directories, which are relative to root, or "".
func FindFile(root string, dirs ...string) string {
	for _, dir := range dirs {
		for _, name := range []string{"requirements.txt", "environment.yml", "environment.yaml", "pylock.toml", "pyproject.toml"} {
			file := filepath.Join(dir, name)
			full := file
			if !filepath.IsAbs(file) {
				full = filepath.Join(root, file)
			}
			if listsPackages(full) {
				return file
			}
		}
	}
	return ""
}

// listsPackages is false for a missing file, and for a pyproject.toml that only configures tools.
func listsPackages(file string) bool {
	text, err := fsutil.ReadSmall(context.Background(), file, 1<<20)
	return err == nil && (filepath.Base(file) != "pyproject.toml" || bytes.Contains(text, []byte("dependencies")))
}

// findLocal returns the path of a module that exists as code in one of dirs, or in its src or lib, or else "".
func findLocal(module string, dirs ...string) string {
	if module == "" {
		return ""
	}
	for _, dir := range dirs {
		for _, sub := range []string{".", "src", "lib"} {
			local := filepath.Join(dir, sub, module)
			code, _ := fs.Glob(os.DirFS(local), "*.py") // the patterns are valid
			deeper, _ := fs.Glob(os.DirFS(local), "*/__init__.py")
			if fsutil.Exists(local + ".py") {
				return local + ".py"
			} else if len(code)+len(deeper) > 0 {
				return local
			}
		}
	}
	return ""
}

// LocalAdvice says what to do about a missing module that findLocal finds in dirs or in the current directory, or returns
// "". A public package of the same name could be anything.
func LocalAdvice(module string, dirs ...string) string {
	local := findLocal(module, append(slices.Clip(dirs), ".")...)
	if local == "" {
		return ""
	}
	return fmt.Sprintf("%s exists here as your own code, but tasks do not get it. Add --package %s, or list it under packages in a job file, by its path from that file. "+
		"If the script is a part of it, run the script as python -m would: use -m, or the key module. "+
		"If you meant an installed package, list it in the requirements.", module, terminal.ShellWord("./"+fsutil.Relative(".", local)))
}

// MissingModule returns the top-level module that Python could not import according to its standard error, or "".
func MissingModule(stderr string) string {
	return cmp.Or(lastMatch(`No module named '(\w+)'`, stderr), lastMatch(`Import (pyarrow). failed`, stderr), lastMatch(`requires (scipy)`, stderr))
}

// WouldHelp reports whether a script's standard error shows a limitation of WebAssembly that environments do not have.
func WouldHelp(stderr string) bool {
	const limitations = `(No module named '|runs its workers one after another|does not support processes|module 'os' has no attribute|` +
		`Function not implemented: .* -> |can't start new thread|Could not determine home|Import pyarrow|numba does not compile|requires scipy|` +
		`unknown encoding: |coder libtiff not available|KeyError: 'WEBP'|name '_imagingft'|` +
		`invalid file name in .*: found|(?:directory: '|Error: )\.\./[^.])`
	return lastMatch(limitations, stderr) != ""
}

// lastMatch compiles its pattern late, because every sandbox would otherwise pay for that at its start.
func lastMatch(pattern, text string) string {
	all := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if all == nil {
		return ""
	}
	return all[len(all)-1][1]
}

// outdatedUse returns the installed top-level module in which Python did not find a name, or "".
func outdatedUse(stderr string) string {
	const wellKnown = `(numpy|scipy|pandas|sklearn|skimage|matplotlib|networkx|numba|torch|jax|tensorflow|keras)` // others may be the user's own
	const oldPandas = `((?:Frame|Series)' object has no attribute '(?:append|applymap|ix|iteritems|as_matrix|mad)'|` +
		`(?:(?:NDFrame|DataFrame|Series)\.\w+|read_csv)\(\) got an unexpected keyword)`
	if lastMatch(oldPandas, stderr) != "" {
		return "pandas"
	}
	return cmp.Or(
		lastMatch(`cannot import name .*/site(?:-packages)?/(\w+)`, stderr),
		lastMatch(`(?:No module named|AttributeError: module) '`+wellKnown+`[.']`, stderr),
		strings.ToLower(lastMatch(`was removed in the (NumPy)`, stderr)),
	)
}

// VersionAdvice explains a name that one of the large runtimes' libraries does not have, or returns "".
func VersionAdvice(stderr string) string {
	module := outdatedUse(stderr)
	i := slices.IndexFunc(cpython.Libraries, func(l cpython.Library) bool { return slices.Contains(l.Modules, module) })
	if i < 0 || MissingModule(stderr) != "" {
		return ""
	}
	return fmt.Sprintf("WebAssembly has %s %s. If the code was written for another version, name it with --requirements, or as in --with '%[1]s==VERSION'.",
		Distribution(module), cpython.Libraries[i].Version)
}

// Advice says what to do about a task that failed in an environment, going by its standard error, or returns "".
func Advice(stderr string) string {
	if module := MissingModule(stderr); Distribution(module) != "" {
		return cmp.Or(LocalAdvice(module),
			fmt.Sprintf("The environment has no module %s. Add its package, probably %s, to the requirements. If it is your own code, make it an input.", module, Distribution(module)))
	}
	if lastMatch(`(LocalEntryNotFoundError|OfflineModeIsEnabled|couldn't connect to .https://huggingface)`, stderr) != "" {
		return "The task needs a model, or a file of one, that the job does not have. Run the job again with --model OWNER/NAME, or --model OWNER/NAME:FILE for other weights."
	}
	if strings.Contains(stderr, "only 0-dimensional arrays can be converted") {
		return "If the array has one element, the code was written for an older numpy. Try --with 'numpy<2.4'."
	}
	if module := outdatedUse(stderr); Distribution(module) != "" {
		return fmt.Sprintf("The code may have been written for another version of %s. If so, require that version, as in --with '%[1]s==VERSION'.", Distribution(module))
	}
	if name := lastMatch(`there is no package called .([\w.]+)`, stderr); name != "" {
		return fmt.Sprintf("The environment has no R package %s. Add r-%s to the requirements.", name, strings.ToLower(name))
	}
	const buildTool = `(?:make|cc|gcc|[cg]\+\+|gfortran)`
	if lastMatch(`( `+buildTool+`: (?:command not found|No such file)|No such file or directory: '`+buildTool+`')`, stderr) != "" {
		return "The task compiles code, but the environment lacks the tools. List make, gcc and gxx (or gfortran) in an environment.yml."
	}
	if name := lastMatch(`([\w.+-]+): command not found`, stderr); name != "" {
		return fmt.Sprintf("The environment has no command %s. List its conda package in an environment.yml.", name)
	}
	return image.Advice(stderr)
}

// ResubmitAdvice says how to submit a script again if it failed on a limitation of WebAssembly, or returns "".
func ResubmitAdvice(stderr string) string {
	if own := LocalAdvice(MissingModule(stderr)); own != "" || !WouldHelp(stderr) {
		return own
	}
	return "The script needs a native environment. Submit it again with --native, and list its packages with --requirements FILE or --with " +
		cmp.Or(Distribution(MissingModule(stderr)), "PACKAGE") + "."
}
