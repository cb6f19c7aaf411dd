package file

import (
	"cmp"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/topologies"
)

const parquetExtension = ".parquet"

// useRowFiles is for a format whose serializer writes row files, which have their own names.
func (h *hdfsSettings) useRowFiles() {
	h.inUsePrefix, h.inUseSuffix = "", ""
	h.files.Rows, h.files.Suffix = true, h.suffix
}

// readParquetFormat is readFormat for the parquet serializer.
func (h *hdfsSettings) readParquetFormat(s topologies.Settings) error {
	if s.Has("hdfs.fileType") && !strings.EqualFold(s.String("hdfs.fileType"), "DataStream") {
		s.Fail("hdfs.fileType", "Parquet cannot be wrapped in another file type: use DataStream, or leave it out")
	}
	if s.String("hdfs.codeC") != "" {
		s.Fail("hdfs.codeC", "Parquet is compressed inside the file: set serializer.compression instead")
	}
	h.suffix = cmp.Or(h.suffix, parquetExtension)
	h.useRowFiles()
	p, err := format.NewParquet(s.Sub("serializer.", nil))
	if err != nil {
		return err
	}
	h.parquet = p
	h.serializer = func(func()) (format.Serializer, error) { return p.New(), nil }
	return s.Err()
}

// readParquetFormat is the same for file_roll.
func (f *fileRoll) readParquetFormat(s topologies.Settings, env api.Env) error {
	p, err := format.NewParquet(s.Sub("sink.serializer.", nil))
	if err != nil || f.names == nil {
		return s.Err()
	}
	if p.Attach(env); p.Evolves() || strings.EqualFold(s.String("sink.serializer.tombstones"), "skip") {
		s.Fail("sink.serializer", "file_roll needs a schema or schemaFile, and cannot skip tombstones: otherwise use the hdfs sink with hdfs.path file:///…")
	}
	f.names.extension = cmp.Or(f.names.extension, parquetExtension)
	if hasLongName(f.names.prefix + numberMax + f.names.extension + strings.Repeat("x", rowNameExtra)) {
		s.Fail("sink.pathManager", "prefix and extension are too long for a file name (255 bytes)")
	}
	f.serializer, f.options = p.New(), filesOptions{Rows: true, Suffix: f.names.extension}
	return s.Err()
}
