package commons

import (
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/quotes"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// comparison collects the offers for a job, or for each step of a chain that can be tried.
type comparison struct {
	list *protocol.PartnerList // read once, so that all steps are compared at the same clusters
	jobs [][]quotes.Offer
}

// add asks the partners for their quotes, and prints them beside the home cluster's.
func (c *comparison) add(a *app, s *cli.Session, f *trial.Report, home quotes.Quote) (err error) {
	if c.list == nil {
		c.list, err = s.Partners(a.Context)
		if err != nil {
			return fmt.Errorf("--partners: %w", err)
		}
	}
	offers := quotes.Offers(a.Context, f, s.Account, c.list, home)
	if a.Context.Err() != nil {
		return a.Context.Err()
	}
	c.jobs = append(c.jobs, offers)
	a.Print(struct {
		quotes.Quote
		Offers []quotes.Offer `json:"offers"`
	}{home, offers})
	showHeading(a, home)
	var rows [][]string
	for _, o := range offers {
		rows = append(rows, offerRow(o))
	}
	a.Say("")
	a.Table([]string{"CLUSTER", "CREDITS", "WAIT", "DONE IN", "CORES", "YOUR SHARE", "CLASS"}, rows)
	a.Say("")
	for _, o := range offers {
		if remarks := offerRemarks(o); len(remarks) > 0 {
			a.Say("%s: %s.", offerName(o), strings.Join(remarks, "; "))
		}
	}
	return nil
}

func offerName(o quotes.Offer) string {
	if o.Home {
		return o.Name + " (home)"
	}
	return o.Name
}

func offerRow(o quotes.Offer) []string {
	if o.Quote == nil {
		return []string{offerName(o), "-", "-", "-", "-", "-", "-"}
	}
	v, wait, done := &o.Quote.Cluster, "-", "-"
	if o.Problem == "" {
		wait, done = terminal.MillisText(v.Wait.Half), o.Takes.String()
		if o.WaitUnknown {
			wait, done = "unknown", done+" + wait"
		}
	}
	return []string{offerName(o), quantity.WorkText(o.Quote.Bill.Total), wait, done, fmt.Sprint(v.Cores), percentText(v.Share), v.Class.String()}
}

func offerRemarks(o quotes.Offer) (remarks []string) {
	switch {
	case o.Problem != "":
		remarks = append(remarks, o.Problem)
	case o.Quote.Cluster.Class == charter.Guest:
		remarks = append(remarks, "you are a guest, and get only spare capacity until someone there vouches for you")
	}
	if o.Closing {
		remarks = append(remarks, "it is closing")
	}
	return remarks
}

// recommend prints the command that submits the job to the best cluster.
func (c *QuoteCommand) recommend(a *app) {
	var result struct {
		Best   task.ClusterID `json:"best,omitzero"`
		Submit []string       `json:"submit"` // the command's words; null if no cluster can run the job
	}
	if len(c.compared.jobs[0]) == 1 {
		a.Say("This cluster has no partners.")
	}
	best := quotes.Best(c.compared.jobs)
	if best == nil {
		a.Print(result)
		a.Say("Nothing was submitted. No cluster in the table can run the job at the moment.")
		return
	}
	result.Best, result.Submit = best.ID, c.submitCommand(best)
	a.Print(result)
	var quoted []string
	for _, word := range result.Submit {
		quoted = append(quoted, terminal.ShellWord(word))
	}
	a.Say("Nothing was submitted. By the clusters' own figures, %s is the best choice:", best.Name)
	a.Say("\n    %s", strings.Join(quoted, " "))
}

func (c *QuoteCommand) submitCommand(to *quotes.Offer) []string {
	file := c.File
	if strings.HasPrefix(file, "-") {
		file = "./" + file
	}
	words := []string{"sheaf", "job", "submit", file, "--server", strings.Join(to.Servers, ",")}
	if c.PlainHTTP {
		words = append(words, "--plain-http")
	}
	if c.Account != userdir.AccountFile() {
		words = append(words, "--account", c.Account)
	}
	return words
}
