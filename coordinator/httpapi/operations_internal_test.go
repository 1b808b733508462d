package httpapi

import "github.com/sheafgrid/sheaf/protocol"

// Who has to sign a request that not everybody may make.
const (
	byPublisher = "The headers Sheaf-Key, Sheaf-Time and Sheaf-Signature are those of the publisher."
	byAccount   = "The headers Sheaf-Key, Sheaf-Time and Sheaf-Signature are those of any account."
	byOperator  = "The headers Sheaf-Key, Sheaf-Time and Sheaf-Signature are those of the cluster's operator."
	byReferee   = "The headers Sheaf-Key, Sheaf-Time and Sheaf-Signature are those of a referee that was given the task."
	bySampler   = "The headers Sheaf-Key, Sheaf-Time and Sheaf-Signature are those of one of the cluster's referees, or of the owner of the job or project."
	byUploader  = "The headers Sheaf-Key and Sheaf-Signature are those of the uploader."
	inFrame     = "The frame has the key and the signature of the host or the account that sends it."
)

// Kinds of answers that are not JSON.
const (
	text   = "text/plain"
	html   = "text/html"
	octets = "application/octet-stream"
	frames = protocol.ContentType
)

// operation is what the document says of a route.
type operation struct {
	route   string
	summary string
	answer  any      // a value of the type that is answered in JSON; or the media type of anything else, ""  for none
	page    bool     // it takes from and limit
	query   []string // further parameters, of those in queries
	body    string   // media type of what is sent
	signed  string   // by whom
	anyone  bool     // may read it unsigned, too, and the publisher learns more
}

// queries say what the optional parameters of operations mean.
var queries = map[string]string{
	"code":      "the code that GET /v1/signin gave",
	"lender":    "the key of the lender's log",
	"to":        "the last month of a statement, as YYYY-MM",
	"name":      "only those of this name",
	"continues": "only jobs that extend or retry the job with this id",
	"before":    "only jobs that were submitted before the job with this id, and no chains",
	"x":         "column on the x axis; without x and y, the coordinator chooses",
	"y":         "column on the y axis; without it, a histogram of x",
	"by":        "column whose values get a colour each",
	"log":       "logarithmic axes: x, y or xy",
	"accepted":  "1: results that are not final, too, if the job's publisher or one of the cluster's referees signs the reading",
	"brief":     "1: without the lists of files",
	"job":       "only those of the job or chain with this id",
	"retired":   "1: include machines that have not called for 30 days",
	"inline":    "1: with standard outputs and errors of up to 4 KiB each, and 8 MiB together",
	"details":   "refuse a reader without the metrics token, so that a browser asks for it",
	"known":     "the tag of this page when it was read last: if it is the same now, the results are left out",

	"project":      "only those of the project with this name",
	"publisher":    "only those of the account with this key",
	"ended_before": "only those that ended before this cluster time, in milliseconds",
	"goes_before":  "only those that are to be forgotten before this cluster time",
	"from":         "next of the page before; for a statement, its first month, as YYYY-MM",

	"meter":  "the meter of the job's program",
	"memory": "bytes of memory that a task needs",
	"disk":   "bytes of disk space that the job's image needs",
	"stdin":  "1: the tasks have a standard input",
	"image3": "1: the program is an image of version 3",
	"strict": "1: the program is an image of version 4, or one of version 1 that refuses file locks",
	"app":    "the job's application for BOINC clients",
	"cores":  "cores for each task, if the tasks have a workspace",
	"setup":  "1: the tasks need environment variables, directories or an archive of inputs",
	"region": "a region in which the job may run; can be repeated",
}

// operations are all routes of the clients' port, those of package coordinator last.
var operations = []operation{
	{route: "GET /v1/openapi.json", summary: "This document", answer: "application/json"},
	{route: "GET /v1/cluster", summary: "The cluster: its members, its time, how many jobs and volunteers' machines there are", answer: protocol.ClusterView{}},
	{route: "GET /v1/node", summary: "How the coordinator that answers stands", answer: protocol.NodeView{}},
	{route: "GET /v1/node/digest", summary: "The digest of its state, the same on each coordinator at the same index", answer: protocol.DigestView{}},
	{route: "GET /v1/overview", summary: "How the cluster stands, in numbers", answer: protocol.OverviewView{}},
	{route: "GET /v1/live", summary: "The same as Server-Sent Events, each time that it changes; the data of an event is an OverviewView", answer: "text/event-stream"},
	{route: "GET /v1/profile", summary: "The cluster's name, institution, contact and news", answer: protocol.Profile{}},
	{route: "GET /v1/profile/logo", summary: "The cluster's logo, as PNG or JPEG, if it has one", answer: "image/*"},
	{route: "GET /v1/projects", summary: "All projects, and what each is for; profiles that would take the list past 1 MiB are left out", answer: []protocol.ProjectView{}, query: []string{"project"}},
	{route: "GET /v1/projects/{project}/picture", summary: "A project's picture, as PNG or JPEG; a generated one if its owner has set none", answer: "image/*"},
	{route: "GET /v1/programs/{project}/{digest}", summary: "With which versions of the meter, and so under which contracts, a program is published", answer: protocol.ProgramView{}},
	{route: "GET /v1/python", summary: "The runtime for Python that the operator has published", answer: protocol.PythonView{}},
	{route: "GET /v1/people", summary: "Volunteers who want to be listed, and their teams", answer: protocol.PeopleView{}},
	{route: "GET /v1/concentration", summary: "How much of the fleet a few countries and a few accounts have, as of the last day's end", answer: protocol.AnnouncedConcentration{}},
	{route: "GET /v1/mirrors", summary: "Mirrors of the public blobs, and the region that each is for", answer: []protocol.Mirror{}},
	{route: "GET /v1/jobs", summary: "The newest 1,000 jobs", answer: []protocol.JobView{}, query: []string{"name", "continues", "before"}, anyone: true},
	{route: "GET /v1/jobs/{job}", summary: "One job", answer: protocol.JobView{}, anyone: true},
	{route: "GET /v1/jobs/{job}/spec", summary: "A job's specification, in msgpack as it was submitted", answer: frames, anyone: true},
	{route: "GET /v1/jobs/{job}/table.csv", summary: "Parameters and final results of a sweep that has ended, of up to 20,000 tasks", answer: "text/csv"},
	{route: "GET /v1/jobs/{job}/plot.svg", summary: "A plot of a sweep's final results", answer: "image/svg+xml", query: []string{"x", "y", "by", "log"}},
	{route: "GET /v1/jobs/{job}/disagreement", summary: "Where volunteers' results differ, for the job's publisher", answer: protocol.Disagreement{}, signed: byPublisher},
	{route: "GET /v1/jobs/{job}/errata", summary: "Released results that turned out to be wrong, and those that are right", answer: protocol.ErratumPage{}, page: true},
	{route: "GET /v1/jobs/{job}/levels/{level}/results", summary: "Results that are final, in the order of the tasks", answer: protocol.ResultPage{}, page: true, query: []string{"accepted", "inline", "brief", "known"}, anyone: true},
	{route: "GET /v1/jobs/{job}/levels/{level}/attempts", summary: "Who computed the tasks that are final, and what became of it", answer: protocol.AttemptPage{}, page: true, query: []string{"accepted"}, anyone: true},
	{route: "GET /v1/jobs/{job}/levels/{level}/sheaves", summary: "The sheaves of a level: bundles of results with their evidence", answer: protocol.SheafPage{}, page: true},
	{route: "GET /v1/jobs/{job}/levels/{level}/tasks/{index}/files/{file}", summary: "The bytes of one released output", answer: octets, query: []string{"accepted"}, anyone: true},
	{route: "GET /v1/jobs/{job}/levels/{level}/tasks/{index}/log", summary: "The unchecked end of what a stopped task printed, for the job's publisher", answer: protocol.TaskLog{}, signed: byPublisher},
	{route: "GET /v1/jobs/{job}/levels/{level}/tasks/{index}/rivals", summary: "The first request that the results of a model's task answer differently", answer: protocol.Rivals{}, query: []string{"accepted"}, signed: bySampler},
	{route: "GET /v1/jobs/{job}/levels/{level}/stopped", summary: "Undecided tasks whose attempts were stopped lately, for the job's publisher; unchecked", answer: []protocol.ResultView{}, signed: byPublisher},
	{route: "GET /v1/kept", summary: "Jobs and chains that have ended and are not forgotten, 1,000 at a time", answer: protocol.KeptPage{}, query: []string{"project", "publisher", "ended_before", "goes_before", "from"}, anyone: true},
	{route: "GET /v1/hosts", summary: "Machines of the volunteers who want to be listed, and those of the reader's account; the operator sees all", answer: []protocol.HostView{}, query: []string{"retired"}, anyone: true},
	{route: "GET /v1/hosts/{key}", summary: "One volunteer's machine: what its results came to, and what it is where its reader may see that", answer: protocol.HostView{}, anyone: true},
	{route: "GET /v1/policy", summary: "Who gets how much computing power, and what it costs", answer: protocol.PolicyView{}},
	{route: "GET /v1/shares", summary: "Who had which part of the fleet today", answer: protocol.SharesView{}},
	{route: "GET /v1/days", summary: "Who had how much on each of the last days", answer: protocol.DaysView{}},
	{route: "GET /v1/waits", summary: "How long jobs wait for their first result, and how many forecasts and agreements held", answer: protocol.WaitsView{}},
	{route: "GET /v1/quote/{project}/{credit}/{memory}/{meter}", summary: "What is known of a job before its submission: its class, prices, share, wait, who could run it, and how long it will run", answer: protocol.QuoteView{}, signed: byPublisher, anyone: true},
	{route: "GET /v1/reach/{project}", summary: "How many recently seen machines may run a job, and why the others cannot", answer: protocol.ReachView{}, query: []string{"meter", "memory", "disk", "stdin", "setup", "image3", "strict", "cores", "app", "region", "tensors", "card", "work", "millis", "tasks", "runs"}, signed: byPublisher},
	{route: "GET /v1/log/checkpoint", summary: "Size and root of the public log, signed (c2sp.org/tlog-checkpoint)", answer: text},
	{route: "GET /v1/log/key", summary: "The key that signs the public log", answer: text},
	{route: "GET /v1/log/keys/{epoch}", summary: "The number of the log's entry that has the key of an epoch of lots", answer: text},
	{route: "GET /v1/log/tile/{path}", summary: "A tile of the public log (c2sp.org/tlog-tiles); it never changes", answer: octets},
	{route: "GET /v1/blobs/{digest}", summary: "A blob, or a range of it: a program, an input, a sheaf. For a private job, its reader or a volunteer that needs it must sign", answer: octets, anyone: true},
	{route: "GET /v1/blobs/{digest}/parts/{offset}/{length}", summary: "A part of a blob, compressed with zstd if that is accepted and saves bytes; Sheaf-Size is the size of the blob. A private job's file needs a signature", answer: octets, anyone: true},
	{route: "GET /v1/blobs/{digest}/held", summary: "Whether the coordinator still has a public blob; for mirrors", answer: protocol.HeldView{}},
	{route: "PUT /v1/blobs/{digest}", summary: "Uploads a publisher's blob", body: octets, signed: byUploader},
	{route: "GET /v1/private/{digest}", summary: "Whether the account that signs the request can put a file into a private job without uploading it", answer: protocol.HeldView{}, anyone: true},
	{route: "PUT /v1/private/{digest}", summary: "Uploads a file for a private job", body: octets, signed: byUploader},
	{route: "PUT /v1/holds", summary: "Lists the files of a job that is being submitted, so that reclaiming space spares them; answered after 30 s", body: octets, signed: byAccount},
	{route: "GET /v1/signin", summary: "A code that signs one browser in", answer: protocol.SignInView{}, signed: byAccount},
	{route: "PUT /v1/outputs/{attempt}/{digest}", summary: "Uploads an output of an attempt", body: octets, signed: byUploader},
	{route: "POST /v1/requests", summary: "A signed request of a host or an account, in a frame of its own (docs/build/clients.md)", body: frames, answer: frames, signed: inFrame},
	{route: "GET /v1/disputes/{attempt}", summary: "The differing results at a task, for the referee that is to settle it", answer: protocol.TaskView{}, signed: byReferee},
	{route: "GET /v1/docket", summary: "The levels that a referee should sample or rule on. It answers with the purposes Attend (29), Rule (30) and EndSample (31) of POST /v1/requests", answer: []protocol.Case{}, query: []string{"job", "project"}, signed: bySampler},
	{route: "GET /v1/running", summary: "The running jobs of the account that signs the request, oldest first, up to 8,192", answer: []protocol.RunningJob{}, anyone: true},
	{route: "GET /v1/lending", summary: "What this cluster has lent to others, and borrowed from them", answer: protocol.LendingView{}, anyone: true},
	{route: "GET /v1/lending/latest", summary: "The latest entry of the public log about a lender", answer: protocol.LatestBorrowed{}, query: []string{"lender"}},
	{route: "GET /v1/statements/lender", summary: "A signed statement of what a lender's machines gave", answer: text, query: []string{"lender", "from", "to"}},
	{route: "GET /v1/statements/accounts/{account}", summary: "A signed statement of what an account's machines gave; unless the account is listed, its owner or an operator must sign the request", answer: text, query: []string{"from", "to"}, anyone: true},
	{route: "GET /v1/partners", summary: "The clusters that this one lends its volunteers to, and its successor if it is closing", answer: protocol.PartnerList{}},
	{route: "GET /v1/partners/signed", summary: "The partner list, signed with the key of the public log", answer: text},
	{route: "GET /v1/operators", summary: "The keys that run the cluster, and their roles", answer: []protocol.Operator{}},
	{route: "GET /v1/operator/publishers", summary: "Who may publish", answer: protocol.PublishersView{}, signed: byOperator},
	{route: "GET /v1/operator/access", summary: "The members, and the readers of private jobs", answer: protocol.AccessView{}, signed: byOperator},
	{route: "GET /v1/operator/bans", summary: "The bans that hold now", answer: []protocol.BanView{}, signed: byOperator},
	{route: "GET /v1/operator/named", summary: "Up to 100 accounts and machines that have a name, or the one that has a key", answer: []protocol.PartyView{}, query: []string{"name"}, signed: byOperator},
	{route: "GET /v1/operator/accounts", summary: "A page of all accounts", answer: protocol.AccountsPage{}, query: []string{"from"}, signed: byOperator},
	{route: "GET /v1/operator/machines", summary: "A page of all machines", answer: protocol.MachinesPage{}, query: []string{"from", "retired"}, signed: byOperator},
	{route: "GET /licenses.txt", summary: "The licenses of the software that this coordinator serves", answer: text},
	{route: "GET /v1/boinc", summary: "The signed programs that BOINC clients get", answer: protocol.BOINCApplication{}},
	{route: "GET /v1/operator/usage", summary: "Disk, work and transfer of each project in each month", answer: []protocol.Usage{}, signed: byOperator},
	{route: "GET /v1/operator/members", summary: "How each coordinator stands", answer: protocol.MembersView{}, signed: byOperator},
	{route: "GET /v1/operator/token/{seconds}", summary: "A token with which one more coordinator can join", answer: protocol.JoinTokenView{}, signed: byOperator},
	{route: "GET /v1/operator/snapshot", summary: "The whole state, for a backup", answer: octets, signed: byOperator},
	{route: "POST /v1/operator/reclaim/{request}", summary: "Makes all coordinators delete their unused blobs now; repeat it until none is running", signed: byOperator, answer: []protocol.ReclaimView{}},
	{route: "POST /v1/operator/backups/{entry}", summary: "Notes that a backup was written and checked", signed: byOperator},
	{route: "GET /v1/operator/blobs/{area}/{digest}", summary: "Any blob", answer: octets, signed: byOperator},
	{route: "PUT /v1/operator/blobs/{area}/{digest}", summary: "Replaces a lost blob with a good copy; for admins", body: octets, signed: byUploader},
	{route: "POST /v1/operator/blobs/{area}/batch/{sum}", summary: "Many small blobs at once", body: octets, answer: octets, signed: byOperator},
	{route: "GET /v1/operator/jobs/{job}/levels/{level}/tasks/{index}", summary: "All attempts at a task, before its release as after", answer: protocol.TaskView{}, signed: byOperator},
	{route: "GET /v1/operator/states/{attempt}/{digest}", summary: "A saved state of a program, once its host has sent it", answer: octets, signed: byReferee},
	{route: "GET /healthz", summary: "200 while the node runs; 503 if its state machine has stalled", answer: text},
	{route: "GET /readyz", summary: "It may be asked; otherwise 503, and why", answer: text},
	{route: "GET /", summary: "What this cluster is and does, for people", answer: html},
	{route: "GET /projects", summary: "The projects, for people", answer: html},
	{route: "GET /projects/{project}", summary: "One project, for people", answer: html},
	{route: "GET /jobs", summary: "The jobs, for people", answer: html},
	{route: "GET /jobs/{job}", summary: "One job, for people", answer: html},
	{route: "GET /people", summary: "The volunteers, for people", answer: html},
	{route: "GET /teams/{team}", summary: "One team of volunteers, for people", answer: html},
	{route: "GET /shares", summary: "Who gets how much, and what it costs, for people", answer: html},
	{route: "GET /news", summary: "The cluster's news, for people", answer: html},
	{route: "GET /log", summary: "The public log, and how to check it, for people", answer: html},
	{route: "GET /partners", summary: "The clusters that this one lends to", answer: html},
	{route: "GET /health", summary: "The coordinators, for people; with the metrics token, also their versions, disks, clocks and the last backup", answer: html, query: []string{"details"}},
	{route: "GET /give", summary: "How to give a computer's idle time", answer: html},
	{route: "GET /tab/{version}/{name}", summary: "A file of the client that computes in a tab of /give", answer: octets},
	{route: "GET /download/{name}", summary: "A program or package that /give offers, the list of digests, or its signature", answer: octets},
	{route: "GET /bring", summary: "How to bring a computation", answer: html},
	{route: "GET /join/{code}", summary: "How to use an invitation", answer: html},
	{route: "GET /signin", summary: "Exchanges a code for a session cookie, and redirects", query: []string{"code", "job"}},
	{route: "POST /signout", summary: "Ends the account's sign-ins in all browsers, and redirects"},
	{route: "POST /jobs/{job}/cancel", summary: "Cancels a job of the account that has signed in, and redirects"},
	{route: "POST /jobs/{job}/retry", summary: "Retries the failed tasks of a job of the account that has signed in, and redirects"},
	{route: "GET /api", summary: "What programs can read, for people", answer: html},
	{route: "GET /assets/{path}", summary: "What pages refer to", answer: octets},

	{route: "GET /v1/storage", summary: "How the disk of the coordinator that answers stands", answer: protocol.StorageView{}},
	{route: "GET /metrics", summary: "Measurements in Prometheus' text format, for callers on the same machine or with the metrics token", answer: text},
}

// parameters are the parts of paths, and what is asked of them.
var parameters = map[string]schema{
	"account": {"type": "string", "pattern": "^[A-Za-z0-9_-]{43}$", "description": "public key of the account"},
	"job":     {"type": "string", "pattern": "^[a-z2-7]{16}$", "description": "id of the job"},
	"level":   {"type": "integer", "minimum": 0, "maximum": 255, "description": "0: the split itself; above it, the levels of the reduction"},
	"index":   {"type": "integer", "minimum": 0, "description": "number of the task within its level"},
	"file":    {"type": "integer", "minimum": 0, "description": "place of the output in the task's list"},
	"attempt": {"type": "integer", "minimum": 0, "description": "id of the attempt"},
	"digest":  {"type": "string", "pattern": "^[0-9a-f]{64}$", "description": "SHA-256 of the blob"},
	"sum":     {"type": "string", "pattern": "^[0-9a-f]{64}$", "description": "SHA-256 of the list that is sent"},
	"key":     {"type": "string", "pattern": "^[A-Za-z0-9_-]{43}$", "description": "public key of the machine"},
	"request": {"type": "integer", "minimum": 1, "description": "a random number, which stays the same when the request is repeated"},
	"entry":   {"type": "integer", "minimum": 1, "description": "the last entry of the log that the backup holds"},
	"epoch":   {"type": "integer", "minimum": 0, "description": "number of the epoch"},
	"offset":  {"type": "integer", "minimum": 0, "description": "the first byte of the part"},
	"length":  {"type": "integer", "minimum": 1, "maximum": protocol.PartSize, "description": "bytes of the part; fewer are sent if the blob ends first"},
	"seconds": {"type": "integer", "minimum": 60, "maximum": 2_592_000, "description": "how long the token is good"},
	"area":    {"type": "string", "enum": []string{"blobs", "outputs"}, "description": "which store"},
	"credit":  {"type": "integer", "minimum": 0, "description": "credits that volunteers will earn with the job"},
	"memory":  {"type": "integer", "minimum": 0, "description": "bytes that a task may have"},
	"meter":   {"type": "integer", "minimum": 0, "maximum": 65535, "description": "by which the program's work is counted; it says which machines can run it"},
	"path":    {"type": "string", "description": "may have slashes"},
	"version": {"type": "string", "description": "of the files for tabs, as /give names it"},
	"name":    {"type": "string", "description": "name of the file, such as sheaf-linux-amd64"},
	"code":    {"type": "string", "description": "of an invitation"},
	"team":    {"type": "string", "description": "name of the team"},
	"project": {"type": "string", "description": "name of the project"},
}
