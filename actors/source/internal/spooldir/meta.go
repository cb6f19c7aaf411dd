package spooldir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// flumeMetaName is Flume's file of progress in its tracker directory: an Avro
// container whose header names the file and whose last record says how far it
// was read.
const flumeMetaName = ".flumespool-main.meta"

const flumeMetaSchema = `{"type":"record","name":"TransferStateFileMeta","namespace":"org.apache.flume.serialization","fields":[{"name":"offset","type":"long"}]}`

// flumeMeta is what it says.
type flumeMeta struct {
	file   string
	offset int64
}

func parseFlumeMeta(text []byte) (m flumeMeta, err error) {
	r, err := ocf.NewReader(bytes.NewReader(text))
	if err != nil {
		return m, err
	}
	defer r.Close()
	m.file = string(r.Metadata()["file"])
	if m.file == "" {
		return m, errors.New("no file name in its metadata")
	}
	for {
		var rec struct {
			Offset int64 `avro:"offset"`
		}
		err := r.Decode(&rec)
		if err == io.EOF {
			return m, nil
		}
		if err != nil {
			return m, err
		}
		if rec.Offset < 0 {
			return m, fmt.Errorf("invalid offset %d", rec.Offset)
		}
		m.offset = rec.Offset
	}
}

func (m flumeMeta) encode() ([]byte, error) {
	schema, err := avro.Parse(flumeMetaSchema)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	w, err := ocf.NewWriter(&text, schema, ocf.WithMetadata(map[string][]byte{"file": []byte(m.file)}), ocf.WithSchema(flumeMetaSchema))
	if err != nil {
		return nil, err
	}
	err = w.Encode(struct {
		Offset int64 `avro:"offset"`
	}{m.offset})
	err = errors.Join(err, w.Close())
	return text.Bytes(), err
}

// loadFlumeMeta reads Flume's file of progress, unless we wrote it. An empty
// one is what a crash of Flume leaves.
func loadFlumeMeta(path string, wrote *fileio.OwnWrites, log *slog.Logger) (m flumeMeta, foreign bool) {
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return m, false
	case err != nil:
		log.Warn("cannot read Flume's tracker file", "err", err)
		return m, false
	case len(text) == 0:
		os.Remove(path)
		return m, false
	case wrote.Has(text):
		return m, false
	}
	if m, err = parseFlumeMeta(text); err != nil {
		aside := path + ".damaged"
		if os.Rename(path, aside) != nil {
			aside = "nowhere"
		}
		log.Error("Flume's tracker file is corrupt; resuming at sluice's checkpoint, or at the start of the file", "file", path, "err", err, "kept as", aside)
		return m, false
	}
	log.Info("resuming at the offset in Flume's tracker file", "file", m.file, "offset", m.offset)
	return m, true
}
