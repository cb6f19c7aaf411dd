package sql

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func configOf(pairs ...string) (config, error) {
	texts := map[string]string{urlProperty: "jdbc:mysql://127.0.0.1:1/shop", "user": "u", "table": "t"}
	for i := 0; i < len(pairs); i += 2 {
		texts[pairs[i]] = pairs[i+1]
	}
	return readConfig(topologies.SettingsOf(kinds.Source, "sql", texts))
}

func TestSQLPositionIsValidatedOrBound(t *testing.T) {
	const pg, my, quote = "jdbc:postgresql://127.0.0.1:1/d", "jdbc:mysql://127.0.0.1:1/d", `x' OR '1'='1`
	for _, c := range []struct{ url, query, position, want string }{
		{my, "select * from t where id > $@$;", "7", "select * from t where id > 7 ORDER BY 1 LIMIT 5 []"},
		{my, "select * from t where id > 0-$@$ # it's $@$", "-7", "select * from t where id > 0- -7   ORDER BY 1 LIMIT 5 []"},
		{my, "select * from t where id > $@$", "7 or 1", `the position "7 or 1" is not a number`},
		{my, `select * from t where n > "$@$" order by n`, quote, "select * from t where n > ? order by n LIMIT 5 [" + quote + "]"},
		{pg, "select * from t where n > 'it''s $@$' or m > '$@$'", quote, "select * from t where n > $1 or m > $2 ORDER BY 1 LIMIT 5 [it's " + quote + " " + quote + "]"},
		{pg, "select * from t where at > timestamp '$@$'", "2026-01-02 03:04:05.5", "select * from t where at > timestamp '2026-01-02 03:04:05.5' ORDER BY 1 LIMIT 5 []"},
		{pg, "select * from (select * from t order by 2 limit 9) s where id > $@$", "1", "select * from (select * from t order by 2 limit 9) s where id > 1 ORDER BY 1 LIMIT 5 []"},
		{pg, "select * from t where id > $@$ order by id limit 3", "1", "select * from t where id > 1 order by id limit 5 []"},
		{my, "select * from t where id > $@$ limit 0, 3 for update", "1", "select * from t where id > 1  ORDER BY 1 limit 0, 5 for update []"},
		{pg, "select * from t where id > $@$ order by id fetch first row only", "1", "select * from t where id > 1 order by id fetch first 5 ROWS only []"},
		{pg, "select (select 1 limit 1) from (select * from t where id > $@$ limit 3) s", "1", "select (select 1 limit 1) from (select * from t where id > 1 limit 5) s ORDER BY 1 LIMIT 5 []"},
		{my, "select * from t limit $@$, 3", "6", "select * from t limit 6, 3 []"},
	} {
		config, err := configOf(urlProperty, c.url, "custom.query", c.query, "count.rows", "true")
		if err != nil {
			t.Fatal(err)
		}
		st, err := config.query.at(position{Value: &c.position}, nextRows, 0, 5)
		got := fmt.Sprint(st.text, " ", st.args)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s\n got %s\nwant %s", c.query, got, c.want)
		}
	}
}

func TestSQLRefusesBadSettingsWithoutShowingPasswords(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{urlProperty, "postgres://u:hunter2@h/d", "want a JDBC URL"},
		{urlProperty, "jdbc:oracle:thin:u/hunter2@h:1521:x", "plugins.d"},
		{urlProperty, "jdbc:mysql://u:hunter2@h/d", "move them"},
		{urlProperty, "jdbc:mysql://h:65536/d?password=hunter2", "host 1"},
		{urlProperty, "jdbc:mysql://h/d?sslMode=on", "sslMode must be"},
		{urlProperty, "jdbc:mysql://h/d?connectTimeout=soon", "connectTimeout"},
		{urlProperty, "jdbc:postgresql://h/d?sslfactory=com.example.Pinning", "sslfactory is not supported"},
		{urlProperty, "jdbc:postgresql://h/d?channelBinding=require", "channelbinding is not supported"},
		{"user", "", "name the database user"},
		{"table", "", "set table or custom.query"},
		{"start.from", "-1", "number of rows"},
		{"custom.query", "select 1; drop table t", "more than one statement"},
		{"custom.query", "select * from t where n > '$@$", "not closed"},
		{"custom.query", "select `$@$` from t", "must stand alone"},
		{"custom.query", "select * from t where id > $@$ limit 5 offset 5", "OFFSET would skip"},
		{"custom.query", "select * from t limit 5 offset ($@$)", "set count.rows = true"},
		{"custom.query", "select * from t limit $@$, 5", "set count.rows = true"},
		{"delimiter.entry", `"`, "one character"},
	} {
		_, err := configOf(c.name, c.value)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s = %s: got %v, want %q", c.name, c.value, err, c.want)
		}
	}
}

func TestSQLReadsJDBCURLs(t *testing.T) {
	for text, want := range map[string]string{
		"jdbc:postgresql:shop":                                     "localhost:5432/shop map[]",
		"jdbc:postgresql://[::1],b:5433/a%20b?ssl":                 "[::1]:5432,b:5433/a b map[ssl:]",
		"jdbc:mysql:replication://a,b/shop?useSSL=false&amp;x=1%2": "a:3306,b:3306/shop map[usessl:false x:1%2]",
	} {
		if u, err := parseURL(text); err != nil || fmt.Sprint(u, u.params) != want {
			t.Errorf("%s: got %v %v, %v", text, u, u.params, err)
		}
	}
	for _, text := range []string{"mysql://h/d;password=hunter2", "postgresql://h/d&password=hunter2", "mysql://h;password=hunter2", "mysql://u:hunter2@h/d"} {
		if _, err := parseURL("jdbc:" + text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error without the password", text, err)
		}
	}
	for text, want := range map[string]tlsMode{
		"mysql://h/d": tlsPreferred, "mysql://h/d?useSSL=false": tlsDisabled, "mysql://h/d?requireSSL=true": tlsRequired,
		"mysql://h/d?useSSL=true&verifyServerCertificate=true": tlsVerifyCA, "mysql://h/d?useSSL=false&sslMode=VERIFY_IDENTITY": tlsVerifyIdentity,
		"mariadb://h/d": tlsDisabled, "mariadb://h/d?useSsl=true": tlsVerifyIdentity, "mariadb://h/d?useSsl=true&trustServerCertificate=true": tlsRequired,
	} {
		u, _ := parseURL("jdbc:" + text)
		if got, err := mysqlTLSMode(u); got != want || err != nil {
			t.Errorf("%s: got mode %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestSQLKeepsKeysTogetherThatACollationMayEquate(t *testing.T) {
	p := page{rows: []row{{key: "b"}, {key: "c"}, {key: "C"}, {key: "c "}}}
	if got := p.keyBoundary(0, 3); got != 1 {
		t.Errorf("the batch ends at row %d, want 1", got)
	}
	if p.dropLastKey(); len(p.rows) != 1 {
		t.Errorf("a truncated result keeps %v, want only b", p.rows)
	}
}

func TestSQLWritesValuesAsJavaDoes(t *testing.T) {
	c, err := configOf("enclose.by.quotes", "false", "delimiter.entry", "||", "default.charset.resultset", "ISO-8859-1")
	if err != nil {
		t.Fatal(err)
	}
	values := []any{nil, `a"b`, "c|d", "é,", 1e7, 0.001, -1.5e-5, math.Inf(1), float32(0.1), []byte("-0.00000012"), []byte("0.000001"), []byte("2026-01-02 03:04:05.500"), []byte{0xca, 0xfe}}
	types := []string{9: "DECIMAL", "DECIMAL", "DATETIME", "BLOB"}
	const want = "|\"a\"\"b\"|\"c|d\"|\xe9,|1.0E7|0.001|-1.5E-5|Infinity|0.1|-1.2E-7|0.000001|2026-01-02 03:04:05.5|cafe"
	if got := string(c.format.appendRow(nil, values, types)); got != want {
		t.Errorf(" got %q\nwant %q", got, want)
	}
}
