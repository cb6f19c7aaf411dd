package topologies

import (
	"net"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// advice tells of what works and is likely not meant, and of what fails only
// once events come.
func (v *validator) advice(a *Agent) {
	for i := range a.Sources {
		c := &a.Sources[i]
		if c.Kind == nil || c.Kind.Support == kinds.Missing {
			continue
		}
		v.lossy(c)
		v.listener(c)
		v.multiline(c)
		who := title(kinds.Source, c.Name)
		switch c.Kind.Name {
		case "exec":
			v.add("SL0333", Note, c.place("command"), 0, "%s runs a command, which serve allows only with --allow-exec", who)
		case "kafka":
			v.kafkaChannelLoops(a, c, namesThisNode)
		case "sql":
			v.sql(c)
		case "taildir":
			for _, group := range c.Settings.List("filegroups") {
				if value, ok := c.Settings.Value("filegroups." + group); ok {
					v.filegroup(who, "filegroups."+group, value)
				}
			}
		}
	}
	v.ports(a)
	for i := range a.Sinks {
		switch c := &a.Sinks[i]; {
		case c.Kind == nil:
		case c.Kind.Has(kinds.NeedsHadoop):
			v.hdfs(a, c)
		case c.Kind.Name == "hbase", c.Kind.Name == "hbase2", c.Kind.Name == "asynchbase":
			v.hbase(a, c)
		case c.Kind.Name == "elasticsearch":
			v.elasticsearch(c)
		case c.Kind.Name == "http":
			v.httpSink(c)
		case c.Kind.Name == "kafka":
			v.shared(a, i)
			v.kafkaLoops(a, c, namesThisNode)
		}
	}
}

// shared tells of a Kafka sink that would write each event exactly once if no
// other drained the same channel. Of two Kafka sinks the second one is told of.
func (v *validator) shared(a *Agent, sink int) {
	c := &a.Sinks[sink]
	if len(c.Channels) == 0 {
		return
	}
	channel, ok := a.Channel(c.Channels[0])
	if !ok || !channel.Kind.Has(kinds.PinsAgent) {
		return // at least once in any case
	}
	for i := range a.Sinks {
		other := &a.Sinks[i]
		if i == sink || other.Kind == nil || other.Kind.Name == "kafka" && i > sink || !slices.Equal(other.Channels, c.Channels) {
			continue
		}
		f := v.add("SL0339", Note, c.place("channel"), 0, "sinks %q and %q both drain channel %q, so a crash can repeat events in topics", other.Name, c.Name, channel.Name)
		f.Hint, f.Flume = "one Kafka sink alone writes each event exactly once into topics of its own cluster", "repeat events with one sink, too"
		f.Related = []Related{{Pos: other.place("channel"), Text: "the other one"}}
		return
	}
}

// lossy warns of channels that lose what cannot be read again.
func (v *validator) lossy(c *Component) {
	if !c.Kind.Has(kinds.Pushed) {
		return
	}
	for _, name := range c.Channels {
		channel, ok := v.a.Channel(name)
		if !ok || !channel.Kind.Has(kinds.InMemory) {
			continue
		}
		f := v.add("SL0331", Warning, channel.place("type"), 0, "a crash loses what channel %q holds, since source %q cannot replay it", name, c.Name)
		f.Hint, f.Flume = "use type file to keep it", "lose it too"
	}
}

// address is where a source listens: network, host and port.
func address(c *Component) (network, host, port string, ok bool) {
	network = "tcp"
	switch c.Kind.Name {
	case "netcat", "http", "otlp":
		host = c.Settings.String("bind")
	case "syslogtcp":
		host = c.Settings.String("host")
	case "syslogudp":
		network, host = "udp", c.Settings.String("host")
	default:
		return "", "", "", false
	}
	return network, strings.TrimSpace(host), strings.TrimSpace(c.Settings.String("port")), true
}

// listener warns of a source that takes events from everywhere.
func (v *validator) listener(c *Component) {
	_, host, port, ok := address(c)
	if !ok || host == "localhost" || c.Kind.Name == "otlp" && c.Settings.Has("token") {
		return
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsLoopback() {
		return
	}
	property := "bind"
	if strings.HasPrefix(c.Kind.Name, "syslog") {
		property = "host"
	}
	where := "all addresses"
	if ip := net.ParseIP(host); host != "" && (ip == nil || !ip.IsUnspecified()) {
		where = host
	}
	v.add("SL0337", Note, c.place(property), 0, "source %q listens on %s, port %s, and accepts events from anyone who can connect", c.Name, where, port).
		Hint = "set " + property + " to 127.0.0.1, or let a firewall decide who may send"
}

func everywhere(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// timeEscape matches an escape of a path that stands for a part of a time.
var timeEscape = regexp.MustCompile(`%[aAbBcdeDHIjklmnMpsStyYz]`)

// fileSchemes are the file systems of the hdfs sink.
var fileSchemes = []string{"file", "hdfs", "webhdfs", "swebhdfs", "s3", "s3a", "s3n"}

var schemeName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*$`)

// hdfs looks at what the sink would refuse or fail at later.
func (v *validator) hdfs(a *Agent, c *Component) {
	who := title(kinds.Sink, c.Name)
	v.smallFiles(c, who)
	v.sharedTable(a, c, who)
	target := strings.TrimSpace(c.Settings.String("hdfs.path"))
	switch scheme, _, ok := strings.Cut(target, ":/"); {
	case strings.HasPrefix(target, "/") || !ok && target != "":
		f := v.add("SL0340", Warning, c.place("hdfs.path"), 0, "%s writes to the local disk, as hdfs.path names no file system", who)
		f.Hint, f.Flume = "for HDFS set HADOOP_CONF_DIR; write file:///… if the local disk is meant", "write to the fs.defaultFS on its classpath, which is HDFS in most places"
	case ok && schemeName.MatchString(scheme) && !slices.Contains(fileSchemes, strings.ToLower(scheme)):
		v.add("SL0334", Error, c.place("hdfs.path"), 0, "%s: sluice cannot write to %s://", who, scheme).
			Hint = "use hdfs://, webhdfs://, s3a://, or file:///… for a local or mounted file system; or set FLUME_HOME, so that Flume's own sink runs"
	}
	fileType, codec := c.Settings.String("hdfs.fileType"), c.Settings.String("hdfs.codeC")
	switch {
	case strings.EqualFold(fileType, "DataStream") && codec != "":
		f := v.add("SL0335", Error, c.place("hdfs.codeC"), 0, "%s: a DataStream is not compressed, and hdfs.codeC says %s", who, codec)
		f.Hint, f.Flume = "use hdfs.fileType CompressedStream, or remove hdfs.codeC", "drop this sink"
	case strings.EqualFold(fileType, "CompressedStream") && codec == "":
		f := v.add("SL0335", Error, c.place("hdfs.fileType"), 0, "%s: a CompressedStream needs hdfs.codeC", who)
		f.Hint, f.Flume = "add hdfs.codeC, such as gzip", "drop this sink"
	}
	escapes := target + c.Settings.String("hdfs.filePrefix")
	if timeEscape.MatchString(strings.ReplaceAll(escapes, "%%", "")) && !c.Settings.Bool("hdfs.useLocalTimeStamp") && c.Settings.String("timeField") == "" && !stamped(a, c) {
		f := v.add("SL0336", Warning, c.place("hdfs.path"), 0, "%s: the path needs the header timestamp, which nothing here sets", who)
		f.Hint, f.Flume = "add a timestamp interceptor to the source, or hdfs.useLocalTimeStamp", "block forever at the first event without it"
	}
}

// smallFiles warns of the defaults that begin a file every ten events.
func (v *validator) smallFiles(c *Component, who string) {
	var unset []string
	for _, name := range []string{"hdfs.rollCount", "hdfs.rollSize", "hdfs.rollInterval"} {
		if !c.Settings.Has(name) {
			unset = append(unset, name+" "+c.Settings.String(name))
		}
	}
	if !c.Settings.Has("hdfs.rollCount") || !c.Settings.Has("hdfs.rollSize") {
		f := v.add("SL0330", Warning, c.place("type"), 0, "%s makes many small files: by default %s", who, strings.Join(unset, ", "))
		f.Hint, f.Flume = "set hdfs.rollCount and hdfs.rollSize (0 is never)", "make them too"
	}
}

// stamped says whether every source of the sink's channel sets the header
// timestamp, or may do so by itself.
func stamped(a *Agent, sink *Component) bool {
	for i := range a.Sources {
		s := &a.Sources[i]
		if s.Kind == nil || len(sink.Channels) == 0 || !slices.Contains(s.Channels, sink.Channels[0]) {
			continue
		}
		if !stamps(s) {
			return false
		}
	}
	return true
}

func stamps(s *Component) bool {
	if s.Kind.Has(kinds.SetsTimestamp) || s.Kind.Name == "taildir" && strings.EqualFold(s.Settings.String("format"), "container") {
		return true
	}
	if s.Kind.Factory != nil {
		return true // custom kinds may set any header
	}
	for _, part := range Parts(s.Kind, s.Settings.Values()) {
		if part.Kind == nil {
			continue
		}
		if part.Kind.Factory != nil {
			return true
		}
		switch part.Kind.Name {
		case "timestamp", "regex_extractor", "static", "parse":
			return true
		}
	}
	return false
}

// sharedFolders warns of components that meet in a folder or a file.
func (v *validator) sharedFolders(t *Topology) {
	type user struct {
		agent string
		c     *Component
	}
	seen := map[string]user{}
	for i := range t.Agents {
		a := &t.Agents[i]
		v.a = a
		note := func(c *Component, property, what, hint string) {
			place := folder(c, property)
			if place == "" {
				return
			}
			other, ok := seen[what+place]
			seen[what+place] = user{a.Name, c}
			if !ok {
				return
			}
			severity := Warning
			if other.agent != a.Name {
				severity = Note // agents of one file often run on several machines
			}
			f := v.add("SL0332", severity, c.place(property), 0, "%q and %q %s %s", other.c.Name, c.Name, what, place)
			f.Hint = hint
			f.Related = []Related{{Pos: other.c.place(property), Text: "the other one"}}
		}
		for i := range a.Sources {
			note(&a.Sources[i], "spoolDir", "consume files from", "give each its own directory")
			if _, edge := a.OnHosts(); !edge || a.Sources[i].Settings.Has("positionFile") { // a host gives each source its own
				note(&a.Sources[i], "positionFile", "keep positions in", "give each its own positionFile")
			}
		}
		for i := range a.Sinks {
			c := &a.Sinks[i]
			note(c, "sink.directory", "write files into", "give each its own directory, or another sink.pathManager.prefix")
			note(c, "hdfs.path", "write files into", "give each its own hdfs.filePrefix")
		}
	}
	v.a = nil
}

// folder is the place that a property names, with what keeps two users of it
// apart; "" where there is none.
func folder(c *Component, property string) string {
	if c.Kind == nil {
		return ""
	}
	if _, ok := c.Kind.Property(property); !ok {
		return ""
	}
	place := c.Settings.Path(property)
	if place == "" {
		return ""
	}
	if !strings.Contains(place, "://") {
		place = filepath.ToSlash(path.Clean(place))
	}
	if prefix := c.Settings.String("sink.pathManager.prefix") + c.Settings.String("hdfs.filePrefix"); prefix != "" && prefix != "FlumeData" {
		place += " as " + prefix
	}
	return place
}
