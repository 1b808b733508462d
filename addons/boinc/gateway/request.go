package gateway

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// Limits of a scheduler request.
const (
	maxRequest   = 8 << 20 // bytes: each finished job may bring 64 KiB
	maxPlatforms = 16
	maxJobs      = protocol.MaxHeld // that are held, and that are finished; further ones wait for the next request
	maxName      = 255              // bytes of a job's name
)

// request is what the scheduler needs of a scheduler_request. Its byte slices share the body's memory.
type request struct {
	authenticator string
	host          hostNumber
	seqno         uint64
	version       [3]uint64 // of the client
	platforms     []formats.Platform
	codeSignKey   string
	crossProject  state.BoincHash // zero if missing or malformed

	cpu      *device
	devices  []*device // the GPUs, and then the CPU
	trickles bool

	machine
	finished []finished
	held     []string // names of jobs
}

// device is a machine's CPU, or all its GPUs of one vendor.
type device struct {
	gpu        string   // the vendor; "" for the CPU
	interfaces []string // opencl, cuda or cal
	count      float64  // of cores or GPUs
	seconds    float64  // of work that is wanted, for all of them together
	idle       float64  // how many have nothing to do
	busy       float64  // seconds until one is idle

	choices  []choice
	reported int     // results that it has just finished
	ran      float64 // seconds that these took
	wanted   int     // attempts
}

// gpuVendors has the vendors for which a request has an element of their own.
var gpuVendors = map[string]string{"coproc_cuda": "NVIDIA", "coproc_ati": "ATI", "coproc_intel_gpu": "intel_gpu", "coproc_apple_gpu": "apple_gpu"}

// machine is what a client says of its computer, and how much of it BOINC may use.
type machine struct {
	name, cpid, features      []byte
	cores, coresPercent       float64
	memory, memoryPercent     float64 // bytes; while its owner uses it
	diskFree, diskForAProject float64 // bytes; 0: not said
}

// finished is a job that has ended, well or not.
type finished struct {
	name    string
	exit    int64
	state   uint64
	files   int // that it has uploaded
	seconds float64
	stderr  []byte
}

func parseRequest(b []byte) (*request, error) {
	root, _, err := nextElement(b)
	if err != nil {
		return nil, err
	}
	if string(root.name) != "scheduler_request" {
		return nil, errors.New("expected a scheduler_request")
	}
	q := &request{platforms: make([]formats.Platform, 1, 2), cpu: &device{}}
	err = root.children(q.read)
	q.devices = append(q.devices, q.cpu)
	return q, err
}

func (q *request) read(e element) (err error) {
	switch string(e.name) {
	case "authenticator":
		q.authenticator = e.trimmed()
	case "hostid":
		var id uint64
		id, err = e.integer()
		q.host = hostNumber(id)
	case "rpc_seqno":
		q.seqno, err = e.integer()
	case "core_client_major_version":
		q.version[0], err = e.integer()
	case "core_client_minor_version":
		q.version[1], err = e.integer()
	case "core_client_release":
		q.version[2], err = e.integer()
	case "platform_name":
		q.platforms[0] = formats.Platform(e.trimmed())
	case "alt_platform":
		err = nameIn(e, func(name string) {
			if len(q.platforms) < maxPlatforms {
				q.platforms = append(q.platforms, formats.Platform(name))
			}
		})
	case "code_sign_key":
		q.codeSignKey = e.trimmed()
	case "cross_project_id":
		q.crossProject, _ = parseHash(e.trimmed())
	case "cpu_req_secs", "cpu_req_instances", "estimated_delay":
		err = q.cpu.read(e)
	case "coprocs":
		err = e.children(func(e element) error {
			d := &device{gpu: gpuVendors[string(e.name)]}
			err := e.children(d.read)
			if d.gpu != "" && len(q.devices) < protocol.MaxGPUs {
				q.devices = append(q.devices, d)
			}
			return err
		})
	case "msg_from_host":
		q.trickles = true
	case "host_info", "disk_usage":
		err = e.children(q.machine.read)
	case "working_global_preferences":
		err = e.children(func(preferences element) error { return preferences.children(q.machine.read) })
	case "result":
		var f finished
		if err = e.children(f.read); len(q.finished) < maxJobs && len(f.name) <= maxName {
			q.finished = append(q.finished, f)
		}
	case "other_results":
		err = e.children(func(other element) error {
			return nameIn(other, func(name string) {
				if len(q.held) < maxJobs && len(name) <= maxName {
					q.held = append(q.held, name)
				}
			})
		})
	}
	return err
}

func nameIn(e element, found func(name string)) error {
	return e.children(func(child element) error {
		if string(child.name) == "name" {
			found(child.trimmed())
		}
		return nil
	})
}

func (d *device) read(e element) (err error) {
	switch name := string(e.name); name {
	case "type":
		d.gpu = e.trimmed()
	case "count":
		d.count, err = e.amount()
	case "req_secs", "cpu_req_secs":
		d.seconds, err = e.amount()
	case "req_instances", "cpu_req_instances":
		d.idle, err = e.amount()
	case "estimated_delay":
		d.busy, err = e.amount()
	case "have_opencl", "have_cuda", "have_cal", "coproc_opencl":
		if _, api, _ := strings.Cut(name, "_"); e.trimmed() != "0" && !slices.Contains(d.interfaces, api) {
			d.interfaces = append(d.interfaces, api)
		}
	}
	return err
}

func (m *machine) read(e element) (err error) {
	switch string(e.name) {
	case "domain_name":
		m.name = e.body
	case "host_cpid":
		m.cpid = e.body
	case "p_features":
		m.features = e.body
	case "p_ncpus":
		m.cores, err = e.amount()
	case "max_ncpus_pct":
		m.coresPercent, err = e.amount()
	case "m_nbytes":
		m.memory, err = e.amount()
	case "ram_max_used_busy_pct":
		m.memoryPercent, err = e.amount()
	case "d_free":
		m.diskFree, err = e.amount()
	case "d_project_share":
		m.diskForAProject, err = e.amount()
	}
	return err
}

func (f *finished) read(e element) (err error) {
	switch string(e.name) {
	case "name":
		f.name = e.trimmed()
	case "final_elapsed_time":
		f.seconds, err = e.amount()
	case "state":
		f.state, err = e.integer()
	case "file_info":
		f.files++
	case "stderr_out":
		f.stderr = e.body
	case "exit_status":
		if f.exit, err = strconv.ParseInt(e.trimmed(), 10, 64); err != nil {
			return fmt.Errorf("exit_status is %.40q; expected an integer", e.body)
		}
	}
	return err
}

// Of a machine's memory, in bytes.
const (
	applicationMemory = 256 << 20 // what the application takes beside a task
	mostMemory        = 1 << 50
)

// facts are those of a host that runs the application for a platform.
func (q *request) facts(platform formats.Platform) protocol.HostFacts {
	system := platform.System()
	return protocol.HostFacts{
		Client: fmt.Sprintf("BOINC %d.%d.%d", q.version[0], q.version[1], q.version[2]), OS: system.OS, Arch: system.Arch,
		Cores:  uint16(min(max(1, percentOf(q.cores, q.coresPercent)), math.MaxUint16)),
		Memory: uint64(min(max(1, percentOf(q.memory, q.memoryPercent)-applicationMemory), mostMemory)),
	}
}

// percentOf reads a preference, in which 0 means no limit.
func percentOf(all, percent float64) float64 {
	if percent == 0 || percent > 100 {
		return all
	}
	return math.Floor(all * percent / 100)
}
