package file

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// hdfsSettings are the properties of an hdfs sink, checked.
type hdfsSettings struct {
	at           Location // its Dir is the path up to the first escape
	below        string   // the rest of the path, a pattern
	filePrefix   string
	suffix       string // of files, with the codec's extension
	inUsePrefix  string
	inUseSuffix  string
	prefixMax    int // bytes of a file's name that are left for its prefix
	rollInterval time.Duration
	rollSize     int64 // bytes of bodies
	rollCount    int64 // records
	idleTimeout  time.Duration
	maxOpenFiles int
	files        filesOptions
	escapes      escape.EscapeOptions
	// path and prefix make a record's bucket; late are the same for records
	// that carry no time: they take the one at which they were read.
	path, prefix         *escape.Escaper
	latePath, latePrefix *escape.Escaper

	bodyTime
	// flumeTimes reads time zones and SequenceFile keys as Flume does. A sink with flat paths
	// does not: see upgrade.go.
	flumeTimes bool

	codec   *format.HadoopCodec
	parquet *format.Parquet // nil with another serializer
	fields  *typed.Fields   // nil unless the names have fields of the body
	java    *format.Java    // nil unless the serializer is a Java class
	schemas *schemaStore    // filled in when the sink starts
	// serializer makes one for another file.
	serializer func(odd func()) (format.Serializer, error)
}

const (
	nameMax     = 255                    // bytes of a name on Linux's file systems
	numberMax   = ".1700000000000.10000" // the longest that is put between a file's prefix and suffix, or behind them
	prefixLeast = 16
)

func readHDFSSettings(s topologies.Settings, env api.Env) (hdfsSettings, error) {
	h := hdfsSettings{
		flumeTimes:   env.Compat && !env.Internal.FlatPaths,
		schemas:      new(schemaStore),
		filePrefix:   s.String("hdfs.filePrefix"),
		suffix:       s.String("hdfs.fileSuffix"),
		inUsePrefix:  s.String("hdfs.inUsePrefix"),
		inUseSuffix:  s.String("hdfs.inUseSuffix"),
		rollInterval: s.Duration("hdfs.rollInterval"),
		rollSize:     s.Int64("hdfs.rollSize"),
		rollCount:    s.Int64("hdfs.rollCount"),
		idleTimeout:  s.Duration("hdfs.idleTimeout"),
		maxOpenFiles: max(1, s.Int("hdfs.maxOpenFiles")),
		files:        filesOptions{CloseTries: s.Int("hdfs.closeTries"), RetryInterval: s.Duration("hdfs.retryInterval"), DiscardEmpty: true},
	}
	if s.Bool("hdfs.emptyInUseSuffix") {
		h.inUseSuffix = ""
	}
	if h.files.RetryInterval <= 0 {
		h.files.CloseTries = 1 // Flume does not try again then
	}
	if err := h.readFormat(s, env.Log); err != nil {
		return h, err
	}
	h.prefixMax = nameMax - len(h.inUsePrefix+numberMax+h.suffix+h.inUseSuffix)
	if h.files.Rows {
		h.prefixMax -= rowNameExtra
	}
	if h.parquet != nil {
		h.parquet.Attach(env)
		if h.parquet.Evolves() {
			h.prefixMax -= format.LayoutNameBytes
		}
	}
	if h.prefixMax < prefixLeast {
		s.Fail("hdfs.fileSuffix", "together with hdfs.inUsePrefix and hdfs.inUseSuffix it is too long for a file name (255 bytes)")
	}
	h.at, h.below = readLocation(s, env)
	h.at.Varies = h.below != "" || strings.Contains(h.filePrefix, "%")
	for _, property := range []string{"hdfs.filePrefix", "hdfs.fileSuffix", "hdfs.inUsePrefix", "hdfs.inUseSuffix"} {
		checkNamePart(s, property)
	}
	location, err := escape.TimeZone(s.String("hdfs.timeZone"))
	if err != nil {
		s.Fail("hdfs.timeZone", err.Error())
	}
	if h.flumeTimes && s.Has("hdfs.timeZone") && escape.UnknownToJava(s.String("hdfs.timeZone")) {
		location = time.UTC
	}
	h.escapes = escape.EscapeOptions{
		Location: location, Round: s.Bool("hdfs.round"), Unit: strings.ToLower(s.String("hdfs.roundUnit")),
		UseLocalTime: s.Bool("hdfs.useLocalTimeStamp"), Compat: env.Compat, Clean: true,
	}
	h.readLayout(s, env)
	if _, known := escape.RoundUnits[h.escapes.Unit]; h.escapes.Round && !known {
		env.Log.Warn("unknown hdfs.roundUnit, so times are not rounded (as in Flume); use second, minute or hour", "hdfs.roundUnit", h.escapes.Unit)
		h.escapes.Round = false
	}
	if h.escapes.Round {
		h.escapes.Value = s.Int("hdfs.roundValue")
	}
	h.readBodyFields(s, env.Compat)
	h.compile(s)
	return h, s.Err()
}

const allowSlashProperty = "pathHeaderAllowSlash"

// readLayout decides what becomes of headers in names. A sink whose identity has flat paths
// keeps their rules, with either value of the property.
func (h *hdfsSettings) readLayout(s topologies.Settings, env api.Env) {
	chosen := s.Has(allowSlashProperty)
	h.escapes.AllowSlash = chosen && s.Bool(allowSlashProperty)
	h.escapes.Nested = h.namesHaveHeaders() && !env.Internal.FlatPaths && (h.escapes.AllowSlash || !chosen)
}

func (h *hdfsSettings) namesHaveHeaders() bool { return strings.Contains(h.below+h.filePrefix, "%{") }

// compile makes the escapers.
func (h *hdfsSettings) compile(s topologies.Settings) {
	if h.escapes.Round {
		if err := escape.CheckRounding(h.escapes.Unit, h.escapes.Value); err != nil {
			s.Fail("hdfs.roundValue", err.Error())
			return
		}
	}
	late := h.escapes
	late.UseLocalTime = true
	compile := func(property, pattern string, o escape.EscapeOptions) *escape.Escaper {
		o.Hive = property == "hdfs.path" && !o.Compat
		e, err := escape.NewEscaper(pattern, o)
		if err != nil {
			s.Fail(property, err.Error())
		}
		return e
	}
	h.path, h.prefix = compile("hdfs.path", h.below, h.escapes), compile("hdfs.filePrefix", h.filePrefix, h.escapes)
	h.latePath, h.latePrefix = compile("hdfs.path", h.below, late), compile("hdfs.filePrefix", h.filePrefix, late)
}

// readFormat reads what the files look like inside.
func (h *hdfsSettings) readFormat(s topologies.Settings, log *slog.Logger) error {
	if format.IsParquet(s.String("serializer")) {
		return h.readParquetFormat(s)
	}
	var err error
	if name := s.String("hdfs.codeC"); name != "" {
		if h.codec, err = format.LookupCodec(name); err != nil {
			s.Fail("hdfs.codeC", err.Error())
			return nil // what else it says cannot be told without
		}
		h.suffix = cmp.Or(h.suffix, h.codec.Extension)
		if h.codec.Deferred() {
			h.useRowFiles()
		}
	}
	codec, typ := h.codec, s.String("serializer")
	kind, _ := kinds.Lookup(kinds.Serializer, typ)
	openSchema := h.schemas.open
	java, err := format.NewJava(s, "serializer", log)
	if err != nil {
		return err
	}
	inner := func() (format.Serializer, error) {
		if java != nil {
			return java.New(), nil
		}
		return format.NewSerializerWith(typ, s.Sub("serializer.", kind), openSchema)
	}
	switch fileType := s.String("hdfs.fileType"); strings.ToLower(fileType) {
	case "sequencefile":
		return h.readSequenceFormat(s)
	case "datastream":
		if codec != nil {
			s.Fail("hdfs.codeC", "fileType DataStream is not compressed: use CompressedStream, or leave codeC out")
		}
		h.serializer = func(func()) (format.Serializer, error) { return inner() }
	case "compressedstream":
		if codec == nil {
			s.Fail("hdfs.fileType", "CompressedStream needs hdfs.codeC")
		}
		h.serializer = func(func()) (format.Serializer, error) {
			made, err := inner()
			return format.NewCompressedStream(made, codec), err
		}
	default:
		s.Fail("hdfs.fileType", fmt.Sprintf("unknown file type %q: use SequenceFile, DataStream or CompressedStream", fileType))
	}
	if s.Err() != nil {
		return s.Err()
	}
	if h.java = java; java != nil {
		h.files.OnUndo = java.Undo
	}
	_, err = inner()
	return err
}

func (h *hdfsSettings) readSequenceFormat(s topologies.Settings) error {
	text := false
	switch format := s.String("hdfs.writeFormat"); strings.ToLower(format) {
	case "writable":
	case "text":
		text = true
	default:
		s.Fail("hdfs.writeFormat", fmt.Sprintf("unknown write format %q: use Writable or Text", format))
	}
	codec := h.codec
	zone, _ := escape.TimeZone(s.String("hdfs.timeZone")) // readHDFSSettings reports the error
	h.serializer = func(odd func()) (format.Serializer, error) {
		return format.NewSequenceFile(text, codec, zone, h.flumeTimes, odd), nil
	}
	return s.Err()
}
