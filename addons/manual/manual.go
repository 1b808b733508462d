package manual

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// entry is a term with its explanation, such as a flag and its help.
type entry struct{ term, text string }

// list is a titled list of entries.
type list struct {
	title   string
	entries []entry
}

func subcommands(n *kong.Node) []*kong.Node {
	return slices.DeleteFunc(slices.Clone(n.Children), func(child *kong.Node) bool { return child.Hidden })
}

// allCommands returns a command and all its visible descendants.
func allCommands(n *kong.Node) []*kong.Node {
	all := []*kong.Node{n}
	for _, child := range subcommands(n) {
		all = append(all, allCommands(child)...)
	}
	return all
}

func usage(n *kong.Node) string { return "sheaf " + strings.TrimSpace(n.Summary()) }

// listsOf returns the lists on a command's page. The page of sheaf itself also has the settings and the environment.
func listsOf(n *kong.Node) []list {
	var commands, options []entry
	for _, child := range subcommands(n) {
		commands = append(commands, entry{child.FullPath(), child.Help})
	}
	for _, argument := range n.Positional {
		options = append(options, entry{argument.Summary(), argument.Help})
	}
	lists := []list{{"Commands", commands}, {"Options", append(options, flagEntries(n)...)}}
	if n.Parent == nil {
		lists = append(lists, list{"Settings of sheaf client set", settingEntries()}, list{"Environment", environment(n)})
	}
	return slices.DeleteFunc(lists, func(l list) bool { return len(l.entries) == 0 })
}

func flagEntries(n *kong.Node) (entries []entry) {
	for _, f := range n.Flags {
		if !f.Hidden {
			entries = append(entries, entry{f.String(), kong.DefaultHelpValueFormatter(f.Value)})
		}
	}
	return entries
}

func settingEntries() (entries []entry) {
	for _, s := range settings.Of(new(plan.Rules)) {
		entries = append(entries, entry{s.Name, s.About})
	}
	return entries
}

// environment returns the variables that stand for flags, and all others, by name.
func environment(root *kong.Node) (entries []entry) {
	texts := maps.Clone(variables)
	for _, n := range allCommands(root) {
		for _, f := range n.Flags {
			for _, name := range f.Envs {
				texts[name] = cmp.Or(texts[name], "The default for --"+f.Name+". "+f.Help)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		entries = append(entries, entry{name, texts[name]})
	}
	return entries
}

// variables explains the environment variables that have no flag. A test finds any that are missing.
var variables = map[string]string{
	"SHEAF_CLANG":         "The clang that sheaf cc and sheaf c++ use.",
	"SHEAF_CLOCK_STEP":    "In the env of a job with requirements: the seconds that pass with each reading of the simulated clock, or real for the real clock.",
	"SHEAF_EAGER":         "If set, tasks run at normal priority instead of yielding to other programs. This is meant for tests and demonstrations.",
	"SHEAF_SAMPLE":        "How many tasks of your own jobs are recomputed on this machine to certify the results, or off. It is the default for --sample.",
	"SHEAF_GPU_CACHE":     "On Linux, the absolute path of an empty directory in which sheaf-gpu may keep compiled shaders, so that it starts sooner.",
	"SHEAF_GPU_HELPER":    "The path of sheaf-gpu, if it is neither next to sheaf nor on PATH.",
	"SHEAF_HOST_PYTHON":   "The Python interpreter that locates or downloads a job's packages.",
	"SHEAF_KERNELS":       "The CPU code for matrix products, such as avx2. The default is the fastest code that the CPU supports.",
	"SHEAF_NODE_NAME":     "The name of the physical machine, for a client in a container. Clusters see only a hash of it.",
	"SHEAF_PARENT":        "In the env of a job with an image: the inputs that a command may also reach as ../NAME, separated by colons.",
	"SHEAF_CLUSTER_PATHS": "In the env of a job imported from Slurm: the paths on that cluster whose directories a task starts with.",
	"SHEAF_CORES":         "In a native task with limits.cores or another key for long tasks: its number of cores.",
	"SHEAF_POOLS":         "In the env of a job with requirements: concurrent lets all workers of a process pool take items at once.",
	"SHEAF_PROGRAM":       "The sheaf executable that the Python package runs.",
	"SHEAF_PYTHON":        "Your own build of python.wasm, to use instead of the one in the program.",
	"SHEAF_ACME_EAB_KID":  "The key ID for a coordinator's ACME external account binding.",
	"SHEAF_ACME_EAB_HMAC": "The HMAC key for a coordinator's ACME external account binding, in base64url.",
	"SHEAF_S3_ACCESS_KEY": "The access key for a coordinator's S3 bucket.",
	"SHEAF_S3_SECRET_KEY": "The secret key for a coordinator's S3 bucket.",
	"SHEAF_TRUST_LOCK":    "If 1, Sheaf may build the source packages in a recorded lock, which runs their code on this machine.",
	"WASI_SDK_PATH":       "The WASI SDK that sheaf cc and sheaf c++ use, unless SHEAF_CLANG is set.",
	"XDG_CACHE_HOME":      "On Linux and Windows, Sheaf keeps compiled code, images and local results in the sheaf subdirectory of this directory. The default is ~/.cache on Linux. On Windows, the cache is otherwise beside the data.",
	"XDG_DATA_HOME":       "Sheaf keeps keys and data in the sheaf subdirectory of this directory. The default is ~/.local/share, or %LOCALAPPDATA% on Windows.",
}
