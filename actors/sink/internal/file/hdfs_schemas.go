package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// FileOpener is a Backend that can read any file of its store.
type FileOpener interface {
	// OpenFile takes an absolute path. A missing file is fs.ErrNotExist.
	OpenFile(ctx context.Context, path string) (io.ReadCloser, error)
}

// schemaStore reads Avro schemas from the cluster that the sink writes to, and from no
// other: a header must not choose the server that gets the sink's credentials.
type schemaStore struct {
	at      Location
	backend Backend
	ctx     context.Context
	// rehearsal takes every schema as present: it is in production, which a test does not reach.
	rehearsal bool
}

// maxPathBytes and maxPathDepth are HDFS's own limits.
const maxPathBytes, maxPathDepth = 8000, 1000

// schemaPath is the path of a schema's URL in the store at.
func schemaPath(at Location, url string) (string, error) {
	p, err := hadoopconf.ParsePath(url)
	if err != nil {
		return "", err
	}
	if !at.inHDFS() || !strings.HasSuffix(p.Scheme, "hdfs") || p.Host != "" && p.Scheme+"://"+p.Host != at.Store() {
		return "", errors.New("a schema must be a local file, or in the HDFS that the sink writes to: write hdfs:///PATH")
	}
	name := path.Clean(p.Path)
	if name != legalInHDFS(name) || len(name) > maxPathBytes || strings.Count(name, "/") > maxPathDepth {
		return "", errors.New("the schema's path is not valid in HDFS")
	}
	return name, nil
}

func checkSchemaURL(s topologies.Settings, at Location) {
	const property = "serializer.schemaURL"
	kind, known := kinds.Lookup(kinds.Serializer, s.String("serializer"))
	written := !strings.EqualFold(s.String("hdfs.fileType"), "SequenceFile") // which has no serializer
	if known && written && kind.Name == "AvroEventSerializer" && format.IsRemoteSchema(s.String(property)) {
		if _, err := schemaPath(at, s.String(property)); err != nil {
			s.Fail(property, err.Error())
		}
	}
}

// open is a format.SchemaOpener.
func (s *schemaStore) open(url string) (io.ReadCloser, error) {
	if s.rehearsal {
		return io.NopCloser(strings.NewReader(`"bytes"`)), nil
	}
	name, err := schemaPath(s.at, url)
	if err != nil {
		return nil, err
	}
	opener, ok := s.backend.(FileOpener)
	if !ok {
		return nil, fmt.Errorf("cannot read a schema from %s", s.at.Store())
	}
	r, err := opener.OpenFile(s.ctx, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // also a refusal: the ticket may have expired
		err = fmt.Errorf("%w: %w", format.ErrNotNow, err)
	}
	return r, err
}
