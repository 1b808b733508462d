package sqldump_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/sqldump"
)

const (
	users = "CREATE TABLE `user` (\n  `id` int(11) NOT NULL,\n  `kind` enum('a','b') DEFAULT 'a',\n  `name` varchar(191) COMMENT 'a, `b`',\n" +
		"  PRIMARY KEY (`id`),\n  KEY `by_name` (`name`,`id`)\n) ENGINE=InnoDB DEFAULT CHARSET=latin1;\n"
	end = "/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;\n\n-- Dump completed on 2027-01-01  0:00:00\n"
)

func named(name string) string { return "INSERT INTO `user` VALUES (1,'a','" + name + "');\n" }

// read returns the users of a dump, or the error.
func read(dump string) string {
	var rows []string
	counts, err := sqldump.Read(strings.NewReader(dump), map[string]sqldump.Table{"user": {Columns: []string{"id", "name"}, Row: func(r *sqldump.Row) error {
		rows = append(rows, fmt.Sprint(r.ID("id"), r.Number("id"), " ", r.Text("name")))
		return nil
	}}})
	if err != nil {
		return "error: " + err.Error()
	}
	return fmt.Sprint(rows, counts)
}

var dumps = []struct{ what, dump, want string }{
	{"several rows", users + "INSERT INTO `user` VALUES\n(1,'a','Ada'),\n(2,NULL,NULL);\n" + end, "[1 1 Ada 2 2 ] map[user:2]"},
	{"named columns", users + "REPLACE INTO `user` (`name`, `id`) VALUES ('Ada',7);\n" + end, "[7 7 Ada] map[user:1]"},
	{"escapes", users + named(`O\'Brien ''Q'' \\ \"x\");\n-- /*`) + end, "[1 1 O'Brien 'Q' \\ \"x\");\n-- /*] map[user:1]"},
	{"Windows line endings and a byte order mark", "\ufeff-- A dump\r\n/*!40101 SET x=1 */;" + strings.ReplaceAll(users+named("Ada")+end, "\n", "\r\n"), "[1 1 Ada] map[user:1]"},
	{"UTF-8", users + named("Zoë 李明 🚀") + end, "[1 1 Zoë 李明 🚀] map[user:1]"},
	{"Latin-1", users + named("Zo\xeb \x80") + end, "[1 1 Zoë €] map[user:1]"},
	{"UTF-8 that was encoded twice", users + named("ZoÃ« æ\u009dŽ") + end, "[1 1 Zoë 李] map[user:1]"},
	{"a question mark in Latin-1", "/*!40101 SET NAMES latin1 */;" + users + named("Who?") + end, "[1 1 Who?] map[user:1]"},
	{"other tables", "CREATE TABLE `post` (`a` blob, `b` bit, `c` blob);\nINSERT INTO `post` VALUES (_binary 'x);',b'1',0xFF),('" +
		strings.Repeat("x", 1e5) + "',-1e-7,NULL);\n" + users + end, "[] map[post:2 user:0]"},
	{"a long value", users + named(strings.Repeat("x", 1e5)+"!") + end, "[1 1 " + strings.Repeat("x", 1e5) + "!]"},
	{"hexadecimal", users + "INSERT INTO `user` VALUES (1,'a',0x416461),(2,'a',_binary 0x426F),(3,'a','0x41');\n" + end, "[1 1 Ada 2 2 Bo 3 3 0x41]"},
	{"a huge value that is not needed", users + "INSERT INTO `user` VALUES (1,'" + strings.Repeat("x", 2e6) + "','Ada');\n" + end, "[1 1 Ada]"},
	{"a routine", users + "DELIMITER ;;\nCREATE PROCEDURE `p`() BEGIN SET a=1; " + named("Eve") + "END ;;\nDELIMITER ;\n" + end, "[] map[user:0]"},

	{"lost characters", "/*!40101 SET NAMES latin1 */;" + strings.Replace(users, "latin1", "utf8mb4", 1) + named("??") + end, `error: line 8, table "user": column "name" has question marks`},
	{"a huge value", users + named(strings.Repeat("x", 2e6)) + end, `error: line 8, table "user": column "name" has a value of 1 MiB or more`},
	{"a huge hexadecimal value", users + "INSERT INTO `user` VALUES (1,'a',0x" + strings.Repeat("41", 6e5) + ");\n" + end, `error: line 8, table "user": column "name" has a value of`},
	{"a missing column", strings.ReplaceAll(users, "`name`", "`nick`") + end, `error: line 7, table "user": unknown schema: the table has no column "name"`},
	{"a short row", users + "INSERT INTO `user` VALUES (1,'a');\n" + end, `error: line 8, table "user": a row does not have a value for each of the 3 columns`},
	{"a long row", users + "INSERT INTO `user` VALUES (1,'a','b','c','d');\n" + end, `error: line 8, table "user": a row does not have`},
	{"a negative ID", users + "INSERT INTO `user` VALUES (-1,'a','b');\n" + end, `error: line 8, table "user": column "id" does not hold an integer`},
	{"a missing comma", users + "INSERT INTO `user` VALUES (1 'secret');\n" + end, `error: line 8, table "user": expected a comma, but found "a string"`},
	{"no definition", named("Ada") + end, `error: line 1, table "user": the table has rows, but no definition`},
	{"two databases", users + users + end, `error: line 8, table "user": the dump seems to hold several databases`},
	{"a cut", users + named("Ada")[:36], `error: line 8, table "user": the dump is cut short`},
	{"a cut in a second dump", users + end + "DROP TABLE `x`;", `error: line 11, table "user": the dump is cut short`},
	{"other text", "id,name\n1,Ada\n", "error: it defines no tables"},
}

func TestRead(t *testing.T) {
	for _, d := range dumps {
		if got := read(d.dump); !strings.HasPrefix(got, d.want) {
			t.Errorf("%s: got %.200q, want %q", d.what, got, d.want)
		}
	}
}

func TestEveryCutIsRefused(t *testing.T) {
	dump := users + named("-- Dump completed") + named(`a\n-- Dump completed`) + end
	for n := range strings.LastIndex(dump, "completed") {
		if got := read(dump[:n]); !strings.HasPrefix(got, "error: ") {
			t.Errorf("the first %d bytes give %q", n, got)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, d := range dumps {
		f.Add(d.dump[:min(len(d.dump), 1000)])
	}
	f.Fuzz(func(t *testing.T, dump string) {
		if got := read(dump); !strings.HasPrefix(got, "error: ") && !strings.Contains(dump, "-- Dump completed") {
			t.Errorf("an incomplete dump gives %q", got)
		}
	})
}
