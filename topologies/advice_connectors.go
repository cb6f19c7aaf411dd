package topologies

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// sqlExplanations are the codes of the sql source.
var sqlExplanations = map[string]string{
	"SL0530": `
A sql source reads by row offset.

Its position is the number of rows read, and each query skips that many. SQL
promises no order without ORDER BY, so after a DELETE, or in PostgreSQL an UPDATE,
or with concurrent writers, rows are skipped or repeated. Each query also takes
longer as the table grows.
Without count.rows = true, which --compat flume implies, a table is read by its
auto-increment primary key. incremental.column.name names another column that rises
with each new row. The stored offset of a table is taken over.`,

	"SL0531": `
The custom.query of a sql source has no $@$.

Without a position, every poll emits the whole result again. That suits a snapshot
of a small table. To get each row once, add a condition such as WHERE id > $@$.`,

	"SL0532": `
A sql source does not wait for open transactions.

Concurrent writers commit their rows in another order than that of the incremental
column. With wait.for.transactions = false, a row is skipped if its transaction
commits more than commit.delay after that of a later row. Remove the property
unless the table has a single writer, or the server cannot show open transactions.`,
}

// countsRows finds a position that is a number of rows.
var countsRows = regexp.MustCompile(`(?i)\b(limit|offset)\s+\$@\$`)

// jdbcDatabase finds the kind of database in a JDBC URL.
var jdbcDatabase = regexp.MustCompile(`^(?i)\s*jdbc:([a-z0-9-]+):`)

// foreignDatabase returns the property of a sql source whose URL names a database that
// sluice has no driver for, or "".
func foreignDatabase(k *kinds.Kind, values map[string]Value) string {
	property := NewSettings(k, "", values).Written("hibernate.connection.url")
	m := jdbcDatabase.FindStringSubmatch(values[property].Text)
	if m == nil || slices.Contains([]string{"postgresql", "mysql", "mariadb"}, strings.ToLower(m[1])) {
		return ""
	}
	return property
}

// sql warns of queries that can skip or repeat rows.
func (v *validator) sql(c *Component) {
	who := title(kinds.Source, c.Name)
	switch query := c.Settings.String("custom.query"); {
	case query == "" && c.Settings.Has("table") && !c.Settings.Has("incremental.column.name") && c.Settings.Bool("count.rows"):
		f := v.add("SL0530", Warning, c.place("table"), 0, "%s reads by row offset, so deleting or updating rows makes it skip or repeat others", who)
		f.Hint, f.Flume = "set count.rows = false, or incremental.column.name to a column that rises", "do the same"
	case query != "" && !strings.Contains(query, "$@$"):
		f := v.add("SL0531", Warning, c.place("custom.query"), 0, "%s has no $@$ in its query, so every poll emits all rows again", who)
		f.Hint, f.Flume = "add a condition such as WHERE id > $@$", "do the same"
	case query != "" && (countsRows.MatchString(query) || strings.EqualFold(c.Settings.String("custom.query.position"), "count")):
		f := v.add("SL0530", Warning, c.place("custom.query"), 0, "%s counts rows, so gaps, deletes and concurrent writers make it skip or repeat some", who)
		f.Hint, f.Flume = "write WHERE id > $@$ with a column that rises, and leave out custom.query.position", "do the same"
	case !c.Settings.Bool("wait.for.transactions"):
		f := v.add("SL0532", Warning, c.place("wait.for.transactions"), 0, "%s skips rows that concurrent writers commit out of order", who)
		f.Hint = "remove wait.for.transactions"
	}
}

// transportHost matches a host without a scheme on Elasticsearch's transport port.
var transportHost = regexp.MustCompile(`(^|[\s,])[^\s,/]+:9300($|[\s,])`)

// elasticsearch warns of settings that mean something else than they seem to.
func (v *validator) elasticsearch(c *Component) {
	who := title(kinds.Sink, c.Name)
	rest := strings.EqualFold(strings.TrimSpace(c.Settings.String("client")), "rest")
	if transportHost.MatchString(c.Settings.String("hostNames")) && !rest {
		f := v.add("SL0351", Warning, c.place("hostNames"), 0, "%s: 9300 is Elasticsearch's transport port, so sluice uses the HTTP port 9200 instead", who)
		f.Hint, f.Flume = "write the HTTP port", "use the transport protocol on port 9300"
	}
	if strings.HasPrefix(strings.TrimSpace(c.Settings.String("indexName")), "%{") {
		f := v.add("SL0352", Warning, c.place("indexName"), 0, "%s: indexName begins with a header, so whoever sends events chooses among the cluster's indexes", who)
		f.Hint, f.Flume = "put a fixed prefix first, as in app-%{header}", "allow that too"
	}
}

// hbaseExplanations are the codes of the HBase sinks.
var hbaseExplanations = map[string]string{
	"SL0590": `
A setting of an HBase sink can lose rows that were delivered.

With enableWal = false, a region server acknowledges rows that are only in its
memory, and a crash loses them. With the suffix nano, or timestamp under
compat=flume, two events can get the same row key, and the later one replaces
the earlier.`,
}

// hbase warns of the settings with which delivered rows can be lost.
func (v *validator) hbase(a *Agent, c *Component) {
	who := title(kinds.Sink, c.Name)
	if !c.Settings.Bool("enableWal") && c.Settings.Has("enableWal") {
		f := v.add("SL0590", Warning, c.place("enableWal"), 0, "%s: without the write-ahead log, a crash of a region server loses rows that it has acknowledged", who)
		f.Hint, f.Flume = "remove enableWal", "lose them too"
	}
	for _, nested := range Parts(c.Kind, c.Settings.Values()) {
		suffix := strings.TrimSpace(nested.Values["suffix"].Text)
		if nested.Kind != nil && nested.Kind.Name == "simple" && (suffix == "nano" || suffix == "timestamp" && a.Compat) {
			f := v.add("SL0590", Warning, c.place("serializer.suffix"), 0, "%s: with the suffix %s, events of the same instant can overwrite each other's rows", who, suffix)
			f.Hint, f.Flume = "use the suffix uuid", "overwrite them too"
		}
	}
}

// httpSink warns of limits on batches where there are none. They do not turn batches on,
// since many Flume configurations have a batchSize that Flume ignores.
func (v *validator) httpSink(c *Component) {
	if !strings.EqualFold(strings.TrimSpace(c.Settings.String("batchFormat")), "none") {
		return
	}
	for _, name := range []string{"batchSize", "maxRequestBytes"} {
		if value, ok := c.Settings.Value(name); ok {
			f := v.add("SL0320", Warning, value.Key, len(name), "%s: %s has no effect without batchFormat", title(kinds.Sink, c.Name), name)
			f.Hint = "set batchFormat to lines or array, if the server takes many events in a request"
			f.Flume = "ignore it too"
		}
	}
}

// jdbcChannel warns that a backlog in Derby stays behind.
func (v *validator) jdbcChannel(c *Component) {
	if c.Kind == nil || c.Kind.Name != "jdbc" {
		return
	}
	f := v.add("SL0571", Warning, c.place("type"), 0, "channel %q runs as a file channel; events that Flume left in Derby are not read", c.Name)
	f.Hint = "drain the channel under Flume first; type = file ends this warning"
}

// infersColumns reports whether c is a sink that makes a table of plain JSON.
func (c *Component) infersColumns() bool {
	s := c.Settings.Afresh()
	input := strings.ToLower(strings.TrimSpace(s.String("serializer.input")))
	return strings.EqualFold(strings.TrimSpace(s.String("serializer")), "parquet") &&
		(input == "" || input == "json") && !s.Has("serializer.schema") && !s.Has("serializer.schemaFile")
}

// sharedTable warns if several nodes each choose the columns of one table.
func (v *validator) sharedTable(a *Agent, c *Component, who string) {
	placed, target := a.Placed(), strings.TrimSpace(c.Settings.String("hdfs.path"))
	isPerNode := strings.HasPrefix(target, "file:") || strings.Contains(target, "%[")
	if c.infersColumns() && (placed.Every || placed.Instances > 1) && !isPerNode {
		v.add("SL0353", Warning, c.place("serializer"), 0, "%s runs on several nodes, and each chooses the types of the table's columns by itself", who).
			Hint = "write to a topic and let one sink read it, or set serializer.schemaFile"
	}
}

// multiline warns of a pattern that is not used.
func (v *validator) multiline(c *Component) {
	if c.Kind.Name != "taildir" && c.Kind.Name != "exec" && c.Kind.Name != "spooldir" {
		return
	}
	for _, prefix := range []string{"", "deserializer."} {
		if value, ok := c.Settings.Value(prefix + "multilinePattern"); ok && !c.Settings.Has(prefix+"multiline") && !c.Settings.Has(prefix+kinds.MultilinePreset) {
			v.atValue("SL0560", Warning, value, "%s: %smultilinePattern has no effect", title(kinds.Source, c.Name), prefix).
				Hint = "add " + prefix + "multiline = true"
		}
	}
}

var tailingExplanations = map[string]string{
	"SL0560": `
A multiline pattern is set, but lines are not joined.

The multiline properties count only with multiline = true. Write multiline = false
to keep the pattern without using it.`,
}

// stages says whether a sink commits events before they are in a finished file, which only
// its node can then make: the bytes for S3 are on its disk, and its state lists the rows
// for Parquet, bzip2 and LZO. Behind a topic channel any node can.
func (a *Agent) stages(sink *Component) bool {
	if !sink.Kind.Has(kinds.StagesLocally) || len(sink.Channels) == 0 || a.drains(sink, "topic") {
		return false
	}
	settings := sink.Settings.Afresh()
	lower := func(property string) string { return strings.ToLower(strings.TrimSpace(settings.String(property))) }
	scheme, _, _ := strings.Cut(lower("hdfs.path"), "://")
	codec := lower("hdfs.codeC") // or its class
	codec = strings.TrimSuffix(codec[strings.LastIndexByte(codec, '.')+1:], "codec")
	return slices.Contains([]string{"s3", "s3a", "s3n"}, scheme) || lower("serializer") == "parquet" || slices.Contains([]string{"bzip2", "lzo", "lzop"}, codec)
}

// stagedFailover refuses a staging sink behind a log channel, whose purpose is to fail over.
func (v *validator) stagedFailover(a *Agent) {
	if placed := a.Placed(); placed.Every || placed.Node != "" {
		return
	}
	for i := range a.Sinks {
		if s := &a.Sinks[i]; s.Of == "" && a.stages(s) && a.drains(s, "log") {
			v.add("SL0159", Error, s.place("channel"), 0, "%s cannot fail over with log channel %q: its unfinished files would stay behind", title(kinds.Sink, s.Name), s.Channels[0]).
				Hint = "write to a topic with a kafka sink and read it with a topic channel, or set placement to node=NAME or every"
		}
	}
}
