package publisher

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

func (r *yamlReader) env(n *yaml.Node) (env []string) {
	for _, field := range r.Fields("env", n, `names and values, such as {TASK_ID: "{index}"}`) {
		if strings.Contains(field.Name, "=") {
			r.Fail(field.Key, "env: a name cannot contain =; write NAME: value")
			continue
		}
		env = append(env, field.Name+"="+r.Text("env."+field.Name, field.Value, `"{index}", with the quotes`))
	}
	return MergeEnv(env)
}

// MergeEnv combines lists of NAME=value, and sorts them by name. If a name occurs twice, its last value wins.
func MergeEnv(lists ...[]string) (env []string) {
	byName := map[string]string{}
	for _, variable := range slices.Concat(lists...) {
		byName[variableName(variable)] = variable
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		env = append(env, byName[name])
	}
	return env
}

func variableName(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

// namingVariable replaces the position at the start of a message, such as env[2], with the variable's key.
func (f *JobFile) namingVariable(text string) string {
	for i, variable := range f.Env {
		if rest, ok := strings.CutPrefix(text, fmt.Sprintf("env[%d]", i)); ok {
			return "env." + variableName(variable) + rest
		}
	}
	return text
}

var (
	secretName  = lazyregexp.New(`(?i)(passw(or)?d|passphrase|_pass|_pwd|secret|token|credentials?|authorization|(api|access|private|secret|license)_?key)$`)
	secretValue = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY|://[^\s/:@]+:[^\s/@]+@|\bAKIA[A-Z0-9]{16}\b|\beyJ[\w-]{10,}\.eyJ|\b(gh[pousr]_|github_pat_|glpat-|sk-|sk_live_|xox[abp]-|AIza|Bearer |hf_)[\w-]{20}`)
)

// SecretWarnings names the variables that look like passwords or keys, without showing their values.
func SecretWarnings(env []string) (warnings []string) {
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if value != "" && secretName.MatchString(name) || secretValue.MatchString(value) {
			warnings = append(warnings, fmt.Sprintf("the variable %s looks like a secret, but volunteers can read it; if it is one, remove it from the job", name))
		}
	}
	return warnings
}
