package commons

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/statement"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// StatementCommand is sheaf statement.
type StatementCommand struct {
	Get    getStatementCommand    `cmd:"" default:"withargs" help:"Get a signed statement of what an account's or a lender's machines gave."`
	Verify VerifyStatementCommand `cmd:"" help:"Check a statement, offline."`
}

type getStatementCommand struct {
	Of     task.Key `help:"The public key of the account to report on. Default: your own account." xor:"giver" placeholder:"KEY"`
	Lender string   `help:"Report on a cluster that lent its volunteers. Give its address or its log's key." xor:"giver" placeholder:"URL"`
	From   string   `help:"The first month or year to include, such as 2026-03 or 2026." placeholder:"MONTH"`
	To     string   `help:"The last month or year to include." placeholder:"MONTH"`
	Out    string   `help:"Save the statement to this file, and print a summary. Default: print the statement." type:"path" placeholder:"FILE"`
	cli.ServerFlags
}

// statementResult is the JSON output of both commands.
type statementResult struct {
	OK         bool                `json:"ok"`
	KeyChecked bool                `json:"key_checked"` // the user supplied the signer's key
	Statement  statement.Statement `json:"statement"`
	Signed     string              `json:"signed,omitempty"` // the file, when it has just been fetched
}

func (c *getStatementCommand) Run(a *app) error {
	file, err := c.fetch(a)
	if err != nil {
		return err
	}
	v, err := statement.Open(file, "")
	if err != nil {
		return terminal.WithExit(fmt.Errorf("the cluster sent an invalid statement: %w", err), terminal.ExitInvalid)
	}
	switch {
	case c.Out != "":
		err = c.save(a, file, v)
	case !a.JSON:
		_, err = a.Stdout.Write(file)
	}
	if err == nil {
		a.Print(statementResult{OK: true, Statement: v.Statement, Signed: string(file)})
	}
	return err
}

// fetch downloads the statement, without verifying it.
func (c *getStatementCommand) fetch(a *app) ([]byte, error) {
	period, err := statement.ParsePeriod(c.From, c.To)
	if err != nil {
		return nil, terminal.Usagef("%v", err)
	}
	s, err := c.Reader(a)
	if err != nil {
		return nil, err
	}
	giver, err := c.giver(a, s)
	if err != nil {
		return nil, err
	}
	path, query := protocol.PathAccountStatement+giver.Key, url.Values{"from": {period.From}, "to": {period.To}}
	if giver.Kind == statement.Cluster {
		path = protocol.PathLenderStatement
		query.Set("lender", giver.Key)
	}
	ctx, cancel := context.WithTimeout(a.Context, c.Timeout+time.Minute)
	defer cancel()
	body, err := s.Remote.Stream(ctx, path+"?"+query.Encode(), s.Key)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	file, err := fsutil.ReadAll(body, "the statement", statement.MaxFile)
	if errors.Is(err, fsutil.ErrTooLarge) {
		err = fmt.Errorf("%w; choose a shorter period", err)
	}
	return file, err
}

func (c *getStatementCommand) giver(a *app, s *cli.Session) (statement.Party, error) {
	switch {
	case strings.Contains(c.Lender, "://"):
		lender := sourceFlags{ServerFlags: c.ServerFlags}
		lender.Server = []string{c.Lender}
		_, err := lender.files(a)
		return statement.Party{Kind: statement.Cluster, Key: lender.Key}, err
	case publiclog.IsKey(c.Lender):
		return statement.Party{Kind: statement.Cluster, Key: c.Lender}, nil
	case c.Lender != "":
		return statement.Party{}, terminal.Usagef("--lender: %q is neither an address nor a log's key; give the lender's https:// address, or copy its key from the borrower's /partners page", c.Lender)
	case !c.Of.IsZero():
		return statement.Party{Kind: statement.Account, Key: c.Of.String()}, nil
	case s.Key == nil:
		return statement.Party{}, terminal.Usagef("there is no account key in %s; specify the key file that your machines use with --account, or use --of or --lender", c.Account)
	}
	return statement.Party{Kind: statement.Account, Key: protocol.PublicKey(s.Key).String()}, nil
}

func (c *getStatementCommand) save(a *app, file []byte, v *statement.Verified) error {
	err := fsutil.Save(c.Out, file, 0o644)
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	showStatement(a, v)
	a.Say("\nSaved the signed statement. Anybody can check it offline with:\n  sheaf statement verify %s --key %s", terminal.ShellWord(c.Out), terminal.ShellWord(terminal.Printable(v.Cluster.Key)))
	return nil
}

// VerifyStatementCommand is sheaf statement verify.
type VerifyStatementCommand struct {
	File string `arg:"" help:"File written by sheaf statement." type:"path" placeholder:"FILE"`
	Key  string `help:"The key of the cluster's public log, from a source other than the statement." placeholder:"KEY"`
}

// IsStatement reports whether a path names an ordinary file that looks like a statement.
func IsStatement(ctx context.Context, path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := fsutil.ReadSmall(ctx, path, statement.MaxFile)
	return err == nil && statement.Resembles(file)
}

func (c *VerifyStatementCommand) Run(a *app) error {
	key := strings.TrimSpace(c.Key)
	if c.Key != "" && !publiclog.IsKey(key) {
		return terminal.Usagef("%q is not a log's key; give the whole key, as the cluster shows it at %skey", c.Key, protocol.PathLog)
	}
	file, err := fsutil.ReadSmall(a.Context, c.File, statement.MaxFile)
	if err != nil {
		return fmt.Errorf("%w; give the path of a file that was saved with: sheaf statement --out FILE", err)
	}
	v, err := statement.Open(file, key)
	if err != nil {
		return terminal.WithExit(fmt.Errorf("%s is NOT verified: %w; ask the sender for the original file", c.File, err), terminal.ExitInvalid)
	}
	a.Print(statementResult{OK: true, KeyChecked: key != "", Statement: v.Statement})
	verdict := "Verified: the statement is unchanged and signed with the key that you gave."
	if key == "" {
		verdict = "Verified: the statement matches the key that it names. Without --key, this does not prove who signed it, " +
			"because anybody can create a key. Get the key from the cluster's website or its operator, and pass it with --key."
	}
	a.Say("%s\n", terminal.Fold("", verdict))
	showStatement(a, v)
	return nil
}

// showStatement prints a statement. Its text is the signer's, who may be anybody.
func showStatement(a *app, v *statement.Verified) {
	text := terminal.Printable
	a.Item("Signed by", "%s, on %s UTC", text(v.Cluster.Label()), v.Issued.UTC().Format(time.DateTime))
	a.Item("", "%s", text(v.Cluster.Key))
	a.Item("Given by", "%s (names are self-chosen; the key identifies the %s)", text(v.Giver.Label()), text(v.Giver.Kind))
	a.Item("", "%s", text(v.Giver.Key))
	a.Item("Period", "%s", text(v.Period.Text()))
	a.Item("Public log", "%s, root %s", entriesText(v.Log.Size), v.Log.Root)
	var rows [][]string
	add := func(month, project string, n statement.Amount) {
		rows = append(rows, []string{text(month), text(project), quantity.Grouped(n.Results), quantity.Grouped(n.Credit), n.HoursText()})
	}
	for _, row := range v.Rows {
		add(row.Month, row.Project, row.Amount)
	}
	add("total", "", v.Total)
	if v.NotItemised.Credit > 0 {
		add("undated", "not itemised", v.NotItemised)
	}
	a.Say("")
	a.Table([]string{"MONTH", "PROJECT", "RESULTS", "CREDIT", "CORE-HOURS (ESTIMATED)"}, rows)
	a.Say("\n%s\n\nTo cite:\n%s", terminal.Fold("", text(v.Method)), terminal.Fold("  ", text(v.Citation)))
}
