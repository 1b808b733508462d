package protocol

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/task"
)

// PathReach is followed by a project's name and a query; see Needs.Path. GET returns a ReachView.
const PathReach = "/v1/reach/"

// Needs is what a machine must offer to run the tasks of one level of a job.
type Needs struct {
	Meter   uint16
	Memory  uint64 // bytes for each task
	Cores   int    // for each task, if it has a task.Workspace; otherwise 0
	Disk    uint64 // bytes for the image and the large inputs of a workspace, or for the inputs of tasks with tensors, or 0
	Stdin   bool   // the tasks have a standard input
	Setup   bool   // the tasks have a task.Setup
	Image3  bool   // the program is an image of version 3
	Strict  bool   // the program is an image with task.Image.Strict
	App     string // a task.BOINCApp, which lets BOINC clients run the tasks whatever else they need
	Regions []task.Region
	Model   Model
}

// NeedsOf returns the needs of a level of a job.
func NeedsOf(spec *task.JobSpec, level uint8) Needs {
	n := Needs{
		Meter: spec.MeterOf(level), Memory: spec.MemoryOf(level), Disk: spec.ImageDisk(level), Model: ModelOf(spec, level),
		Stdin: level == 0 && spec.Stdin != "", Setup: level == 0 && spec.Setup != nil,
	}
	n.Image3 = n.Disk > 0 && spec.Image.Version3
	n.Strict = n.Disk > 0 && spec.Image.Strict
	if setup := spec.SetupOf(level); setup.HasWorkspace() {
		n.Cores = setup.Cores()
		for _, in := range slices.Concat(spec.Inputs, spec.Results) {
			if in.Size >= task.PiecesFrom {
				n.Disk += uint64(in.Size)
			}
		}
		if t := spec.Split.Table; t != nil && t.Sizes.Row >= task.PiecesFrom {
			n.Disk += t.Sizes.Row
		}
	}
	if level == 0 && spec.Limits.Tensors > 0 { // or else each task would download its model again
		n.Disk = uint64(spec.InputBytes())
	}
	if app := spec.BOINCOf(level); app != nil {
		n.App = app.Name
	}
	if spec.Regions != nil {
		n.Regions = spec.Regions.Require
	}
	return n
}

// Path returns the path and query that count the machines which meet the needs and allow the project.
func (n *Needs) Path(project string) string {
	q := url.Values{}
	q.Set("meter", strconv.Itoa(int(n.Meter)))
	q.Set("memory", strconv.FormatUint(n.Memory, 10))
	q.Set("disk", strconv.FormatUint(n.Disk, 10))
	if n.Cores > 0 {
		q.Set("cores", strconv.Itoa(n.Cores))
	}
	if n.Stdin {
		q.Set("stdin", "1")
	}
	if n.Setup {
		q.Set("setup", "1")
	}
	if n.Image3 {
		q.Set("image3", "1")
	}
	if n.Strict {
		q.Set("strict", "1")
	}
	if n.App != "" {
		q.Set("app", n.App)
	}
	for name, value := range n.Model.parameters() {
		if *value > 0 {
			q.Set(name, strconv.FormatUint(*value, 10))
		}
	}
	for _, r := range n.Regions {
		q.Add("region", string(r))
	}
	return PathReach + url.PathEscape(project) + "?" + q.Encode()
}

// ParseNeeds reads the query that Needs.Path writes. A missing number is zero. The error is an *Error.
func ParseNeeds(q url.Values) (Needs, error) {
	meter, err1 := queryNumber(q, "meter", 16)
	memory, err2 := queryNumber(q, "memory", 62)
	disk, err3 := queryNumber(q, "disk", 62)
	cores, err4 := queryNumber(q, "cores", 16)
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return Needs{}, err
	}
	if len(q["region"]) > task.MaxRegions {
		return Needs{}, Refuse(CodeMalformed, "got %d regions, but the limit is %d", len(q["region"]), task.MaxRegions)
	}
	n := Needs{Meter: uint16(meter), Memory: memory, Cores: int(cores), Disk: disk, Stdin: q.Get("stdin") == "1", Setup: q.Get("setup") == "1", Image3: q.Get("image3") == "1", App: q.Get("app")}
	n.Strict = q.Get("strict") == "1"
	for name, value := range n.Model.parameters() {
		number, err := queryNumber(q, name, 62)
		if err != nil {
			return Needs{}, err
		}
		*value = number
	}
	for _, name := range q["region"] {
		r := task.Region(name)
		if r == "" || r.Check() != nil {
			return Needs{}, Refuse(CodeMalformed, "region: expected a code such as DE or DE-BY, got %.40q", name)
		}
		n.Regions = append(n.Regions, r)
	}
	return n, nil
}

func queryNumber(q url.Values, name string, bits int) (uint64, error) {
	if !q.Has(name) {
		return 0, nil
	}
	n, err := strconv.ParseUint(q.Get(name), 10, bits)
	if err != nil {
		return 0, Refuse(CodeMalformed, "%s: expected a number below 2^%d, got %.40q", name, bits, q.Get(name))
	}
	return n, nil
}

// ReachView says how many of the recently seen machines may run a job. It contains only totals.
type ReachView struct {
	Machines int    `json:"machines"` // seen recently; the sum of Able, Unknown and Unable
	Able     int    `json:"able"`
	Accounts int    `json:"accounts"`          // that own the able machines
	Alike    int    `json:"alike"`             // of those accounts, the most with one CPU class; all of them for WebAssembly
	Unknown  int    `json:"unknown,omitempty"` // machines that have not told the current leader what they offer
	Unable   Unable `json:"unable"`

	// Seconds is how long the able machines would take for a model's tasks without other jobs, if they suffice. They have
	// so many Cards that hold the model, and the others run it on so many Cores.
	Seconds int `json:"seconds,omitempty"`
	Cards   int `json:"cards,omitempty"`
	Cores   int `json:"cores,omitempty"`

	// AtMost is set if the able machines may include some outside the required regions. To protect volunteers' privacy,
	// only whole countries with enough machines are counted.
	AtMost bool `json:"at_most,omitempty"`

	// WithSites is Accounts, with each machine of a trusted site counted like an account. It is missing unless it is larger.
	WithSites int `json:"accounts_with_sites,omitempty"`
	// AlikeWithSites is Alike, counted in the same way. It is present whenever WithSites is.
	AlikeWithSites int `json:"alike_with_sites,omitempty"`
}

// Unable counts the machines that cannot run a job. Each machine counts under the first reason that applies.
type Unable struct {
	System  int `json:"system,omitempty"`  // another operating system or architecture
	CPU     int `json:"cpu,omitempty"`     // the processor lacks instructions
	Client  int `json:"client,omitempty"`  // the client is too old
	Memory  int `json:"memory,omitempty"`  // too little memory is offered
	Cores   int `json:"cores,omitempty"`   // too few cores are offered
	Consent int `json:"consent,omitempty"` // the project or its native programs are not allowed, or the system blocks them
	Disk    int `json:"disk,omitempty"`    // there is no room for the image or the model, or the system blocks images
	Speed   int `json:"speed,omitempty"`   // a model's task would take too long
	Region  int `json:"region,omitempty"`
}
