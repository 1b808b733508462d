package boinctest

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"
)

// Project is a BOINC project as its own server keeps it, with just the files and columns that a move reads.
type Project struct {
	Server   string // such as https://example.org; the project is at /orbits/, and its scheduler at SchedulerPath
	Time     int64  // of the latest contact and of all recent credit, in Unix seconds
	Users    []User
	Teams    []Team
	Hosts    []Host
	Programs map[string][]byte // of the application orbit, by the path below its folder, such as 1.00/PLATFORM/orbit
	More     string            // further statements for the dump
}

// SchedulerPath is where a Project's clients call.
const SchedulerPath = "/orbits_cgi/cgi"

// User is a row of the table user.
type User struct {
	ID, Team           int
	Name, PasswordHash string
	Credit             float64
	HidesHosts         bool
}

// Team is a row of the table team.
type Team struct {
	ID     int
	Name   string
	Credit float64
}

// Host is a row of the table host.
type Host struct {
	ID, User int
	Credit   float64
	IdleDays int64
}

// Email returns the user's address.
func (u User) Email() string { return fmt.Sprintf("user%d@example.org", u.ID) }

// Authenticator returns the user's account key.
func (u User) Authenticator() string { return hexMD5("key of " + u.Email()) }

// CrossProject returns the user's private cross-project ID.
func (u User) CrossProject() string { return hexMD5("ID of " + u.Email()) }

// WeakKey returns the weak account key that BOINC's server gives the user.
func (u User) WeakKey() string {
	return fmt.Sprintf("%d_%s", u.ID, hexMD5(u.Authenticator()+u.PasswordHash))
}

// WithPassword returns the user with a password, stored as BOINC has done since 2018, or else as it did before.
func (u User) WithPassword(password string, modern bool) User {
	u.PasswordHash = hexMD5(password + u.Email())
	if modern {
		hash, _ := bcrypt.GenerateFromPassword([]byte(u.PasswordHash), bcrypt.MinCost+1) // the length and the cost are valid
		u.PasswordHash = strings.Replace(string(hash), "$2a$", "$2y$", 1)
	}
	return u
}

func hexMD5(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }

// Dump returns the project's database, as mariadb-dump writes it.
func (p *Project) Dump() []byte {
	var b bytes.Buffer
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", `\n`)
	table := func(name, columns string, count int, row func(i int) string) {
		fmt.Fprintf(&b, "CREATE TABLE `%s` (\n  `%s` text,\n  PRIMARY KEY (`id`)\n) DEFAULT CHARSET=utf8mb4;\n", name, strings.ReplaceAll(columns, " ", "` text,\n  `"))
		for i := range count {
			fmt.Fprintf(&b, "INSERT INTO `%s` VALUES (%s);\n", name, row(i))
		}
	}
	credit := func(id int, total float64) string { return fmt.Sprintf("%d,%g,%g,%d", id, total, total/100, p.Time) }
	const credited = "id total_credit expavg_credit expavg_time "
	table("host", credited+"userid rpc_time", len(p.Hosts), func(i int) string {
		h := p.Hosts[i]
		return fmt.Sprintf("%s,%d,%d", credit(h.ID, h.Credit), h.User, p.Time-h.IdleDays*24*60*60)
	})
	table("result", "id server_state outcome validate_state", 1, func(int) string { return "1,5,1,1" })
	table("team", credited+"name create_time", len(p.Teams), func(i int) string {
		return fmt.Sprintf("%s,'%s',900000000", credit(p.Teams[i].ID, p.Teams[i].Credit), quote.Replace(p.Teams[i].Name))
	})
	table("user", credited+"create_time email_addr name authenticator passwd_hash cross_project_id teamid show_hosts", len(p.Users), func(i int) string {
		u, shows := p.Users[i], 1
		if u.HidesHosts {
			shows = 0
		}
		return fmt.Sprintf("%s,900000000,'%s','%s','%s','%s','%s',%d,%d",
			credit(u.ID, u.Credit), u.Email(), quote.Replace(u.Name), u.Authenticator(), u.PasswordHash, u.CrossProject(), u.Team, shows)
	})
	return append(b.Bytes(), p.More+"-- Dump completed on 2027-01-01  0:00:00\n"...)
}

// Schedulers returns the line by which the project's home page names its scheduler.
func (p *Project) Schedulers() string {
	return "<!-- <scheduler>" + p.Server + SchedulerPath + "</scheduler> -->\n"
}

// Write fills a directory with the project's settings, a new pair of code-signing keys in keys, and dump.sql.
func (p *Project) Write(dir string) error {
	k, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		return err
	}
	number := func(n *big.Int, size int) []byte { return n.FillBytes(make([]byte, size)) }
	public := slices.Concat(number(k.N, 128), number(big.NewInt(int64(k.E)), 128))
	private := slices.Concat(public, number(k.D, 128))
	for _, n := range []*big.Int{k.Primes[0], k.Primes[1], k.Precomputed.Dp, k.Precomputed.Dq, k.Precomputed.Qinv} {
		private = append(private, number(n, 64)...)
	}
	const config = `<boinc><config>
<long_name>Orbits@home</long_name>
<master_url>%[1]s/orbits/</master_url>
<upload_url>%[1]s/orbits_cgi/file_upload_handler</upload_url>
</config></boinc>
`
	released := *p
	if released.More, err = p.appTables(k); err != nil {
		return err
	}
	files := map[string][]byte{
		"config.xml": fmt.Appendf(nil, config, p.Server), "dump.sql": released.Dump(),
		"keys/code_sign_public": keyText(public), "keys/code_sign_private": keyText(private),
		"html/user/schedulers.txt": []byte(p.Schedulers()),
	}
	for name, content := range p.Programs {
		files["apps/orbit/"+name] = content
	}
	for name, content := range files {
		file := filepath.Join(dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, content, 0o600))
	}
	return err
}

// appTables returns More, followed by the tables in which update_versions records the programs and their signatures.
func (p *Project) appTables(k *rsa.PrivateKey) (string, error) {
	sql := p.More + "CREATE TABLE `app` (`id` int, `name` text, `deprecated` int, `beta` int, `min_version` int, `homogeneous_redundancy` int, `non_cpu_intensive` int);\n" +
		"INSERT INTO `app` VALUES (1,'orbit',0,0,0,0,0);\n" +
		"CREATE TABLE `platform` (`id` int, `name` text, `deprecated` int);\n"
	docs := map[string]string{} // by directory
	for _, name := range slices.Sorted(maps.Keys(p.Programs)) {
		if path.Base(name) == "version.xml" {
			continue
		}
		signature, err := rsa.SignPKCS1v15(nil, k, 0, []byte(hexMD5(string(p.Programs[name]))))
		if err != nil {
			return "", err
		}
		const file = "<file_info>\n<name>%s</name>\n<file_signature>\n%s</file_signature></file_info><file_ref><file_name>%[1]s</file_name></file_ref>"
		docs[path.Dir(name)] += fmt.Sprintf(file, path.Base(name), keyText(signature)[len("1024\n"):])
	}
	versions := "CREATE TABLE `app_version` (`appid` int, `platformid` int, `version_num` int, `plan_class` text, `xml_doc` text, " +
		"`deprecated` int, `beta` int, `min_core_version` int, `max_core_version` int);\n"
	ids := map[string]int{}
	for _, dir := range slices.Sorted(maps.Keys(docs)) {
		platform, class, _ := strings.Cut(path.Base(dir), "__")
		if ids[platform] == 0 {
			ids[platform] = len(ids) + 1
			sql += fmt.Sprintf("INSERT INTO `platform` VALUES (%d,'%s',0);\n", ids[platform], platform)
		}
		const row = "INSERT INTO `app_version` VALUES (1,%d,%s,'%s','%s',0,0,0,0);\n"
		versions += fmt.Sprintf(row, ids[platform], strings.ReplaceAll(path.Dir(dir), ".", ""), class, strings.ReplaceAll(docs[dir], "\n", `\n`))
	}
	return sql + versions, nil
}

func keyText(numbers []byte) []byte {
	text := []byte("1024\n")
	for line := range slices.Chunk(numbers, 32) {
		text = fmt.Appendf(text, "%x\n", line)
	}
	return append(text, ".\n"...)
}
