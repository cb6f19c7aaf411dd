package standin

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

var (
	storeURL = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*):(?://(?:[^/]*@)?([^/]*))?(/.*|)$`)
	// s3Keys may hold a slash that nobody has escaped.
	s3Keys = regexp.MustCompile(`^((?i:s3[an]?)://)[^/@:]*:[^@]*@`)
)

// splitStore splits a Hadoop path into its store, without credentials, and the path there.
func splitStore(text string) (store, dir string) {
	text = s3Keys.ReplaceAllString(strings.TrimSpace(text), "$1")
	m := storeURL.FindStringSubmatch(text)
	if m == nil {
		return "", text
	}
	return strings.ToLower(m[1]) + "://" + m[2], m[3]
}

func fileRollSink(c *component) {
	dir, production := c.dir("out"), c.Settings.String("sink.directory")
	c.rehearseFiles("sink.serializer", map[string]string{"sink.directory": c.dir("real")})
	c.values["sink.directory"] = dir
	c.moved("sink.directory", "a scratch directory")
	if c.part(kinds.Serializer, "sink.serializer") == "parquet" && !c.Settings.Has("sink.pathManager.extension") {
		c.values["sink.pathManager.extension"] = "parquet"
	}
	c.watch(&fileWatcher{root: dir, decode: c.serializer("sink.serializer"),
		final: func(name string) string { return name },
		shown: func(name string) string { return path.Join(production, name) }})
}

func hdfsSink(c *component) {
	root := c.dir("out")
	store, pattern := splitStore(c.Settings.String("hdfs.path"))
	c.rehearseFiles("serializer", map[string]string{"hdfs.path": "file://" + below(c.dir("real"), pattern), "hdfs.rollCount": "0", "hdfs.rollSize": "0"})
	c.values["hdfs.path"] = "file://" + below(root, pattern)
	c.moved("hdfs.path", "a scratch directory")

	prefix, suffix := c.Settings.String("hdfs.inUsePrefix"), c.Settings.String("hdfs.inUseSuffix")
	if c.Settings.Bool("hdfs.emptyInUseSuffix") {
		suffix = ""
	}
	// Behind a topic channel only closed files are committed; open ones are discarded after a crash.
	closedOnly := slices.ContainsFunc(c.r.components, func(other *component) bool { return other.is("topic") && other.feeds(c) })
	if closedOnly {
		if prefix+suffix == "" {
			suffix = ".tmp" // as the sink does
		}
		if c.Settings.Int64("hdfs.rollInterval") != 1 {
			c.values["hdfs.rollInterval"] = "1"
			c.changed("hdfs.rollInterval", "1, because a topic channel commits only closed files")
		}
	}
	c.watch(&fileWatcher{root: root, decode: c.hdfsFormat(), closedOnly: closedOnly,
		final: func(name string) string {
			dir, base := path.Split(name)
			if strings.HasPrefix(base, prefix) && strings.HasSuffix(base[len(prefix):], suffix) {
				return dir + base[len(prefix):len(base)-len(suffix)]
			}
			return name
		},
		shown: func(name string) string {
			if strings.Contains(store, "hdfs://") {
				name = strings.ReplaceAll(name, ":", "_") // as the sink does for a NameNode
			}
			if store == "" && !path.IsAbs(pattern) {
				return name
			}
			return store + "/" + name
		}})
}

// codecExtensions are the file name extensions of Hadoop's codecs, by the start of their names.
var codecExtensions = [][2]string{{"gzip", ".gz"}, {"def", ".deflate"}, {"snappy", ".snappy"}, {"lz4", ".lz4"},
	{"zst", ".zst"}, {"bzip2", ".bz2"}, {"lzop", ".lzo"}, {"lzo", ".lzo_deflate"}}

// hdfsFormat chooses how the files are read, and changes the format where they could not be.
func (c *component) hdfsFormat() decoder {
	fileType := strings.ToLower(strings.TrimSpace(c.Settings.String("hdfs.fileType")))
	parquet := c.part(kinds.Serializer, "serializer") == "parquet"
	gzipped := false
	if codec := strings.ToLower(c.values["hdfs.codeC"]); codec != "" {
		codec = codec[strings.LastIndexByte(codec, '.')+1:]
		if gzipped = strings.HasPrefix(codec, "gzip") && fileType == "compressedstream"; !gzipped {
			c.dropCodec(codec)
		}
	}
	if fileType == "sequencefile" && !parquet {
		if !c.wantsHeaders() {
			c.remove("serializer", "serializer.") // it is not used
			return decodeSequenceFile
		}
		c.changed("hdfs.fileType", "DataStream, so that the test sees headers")
	}
	if gzipped {
		return gunzipped(c.serializer("serializer"))
	}
	c.values["hdfs.fileType"] = "DataStream"
	if parquet && c.values["hdfs.fileSuffix"] == "" {
		c.values["hdfs.fileSuffix"] = ".parquet"
	}
	return c.serializer("serializer")
}

// dropCodec leaves files uncompressed under the same names.
func (c *component) dropCodec(codec string) {
	c.remove("hdfs.codeC")
	c.changed("hdfs.codeC", "no compression")
	for _, e := range codecExtensions {
		if c.values["hdfs.fileSuffix"] == "" && strings.HasPrefix(codec, e[0]) {
			c.values["hdfs.fileSuffix"] = e[1]
		}
	}
}

// serializer returns the decoder for the serializer that property names. One whose files
// cannot be read back as events is changed to avro_event.
func (c *component) serializer(property string) decoder {
	lines := c.values[property+".appendNewline"] == "" || c.Settings.Bool(property+".appendNewline")
	why := "avro_event, which the test can read"
	switch name := c.part(kinds.Serializer, property); {
	case name == "text" && lines && c.wantsHeaders():
		why = "avro_event, so that the test sees headers"
	case name == "text" && lines:
		return decodeText
	case name == "header_and_text" && lines:
		return decodeHeaderAndText
	case name == "avro_event" && !strings.EqualFold(c.values[property+".compressionCodec"], "bzip2"):
		return decodeAvroEvents
	}
	c.remove(property + ".")
	c.values[property] = "avro_event"
	c.changed(property, c.afterRehearsal(why))
	return decodeAvroEvents
}
