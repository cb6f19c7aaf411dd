package deserializer

import (
	"fmt"
	"io"
	"strconv"

	"github.com/sluicehq/sluice/actors/internal/hadoopfile"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
)

// sequenceRecords undoes what the hdfs sink does: a value becomes a body, and its key
// the timestamp header. Its position counts records.
type sequenceRecords struct {
	file *hadoopfile.SequenceFile
	pos  uint64
	next hadoopfile.Entry // read ahead, so that the end is known with the last record
	err  error
}

func newSequenceRecords(r io.Reader) (Deserializer, error) {
	file, err := hadoopfile.OpenSequenceFile(r)
	if err != nil {
		return nil, err
	}
	s := &sequenceRecords{file: file}
	s.next, s.err = file.Next()
	return s, nil
}

func (s *sequenceRecords) advance() {
	s.pos++
	s.next, s.err = s.file.Next()
}

func (s *sequenceRecords) Seek(pos uint64) error {
	for s.pos < pos && s.err == nil {
		s.advance()
	}
	return nil // Next reports s.err
}

func (s *sequenceRecords) SeekFlume(int64) error  { return nil } // Flume reads no such file
func (s *sequenceRecords) Place() (uint64, int64) { return s.pos, 0 }
func (s *sequenceRecords) AtEnd() bool            { return s.err == io.EOF }

func (s *sequenceRecords) Next(batchSize int, limit uint64) (*record.Slab, error) {
	if s.AtEnd() {
		return nil, nil
	}
	if s.err != nil {
		return nil, fmt.Errorf("SequenceFile record %d: %w", s.pos+1, s.err)
	}
	batch := record.NewSlab(min(batching.BlockMax, len(s.next.Value)*batchSize) + batching.Headroom)
	var digits [20]byte
	for ; s.err == nil && s.pos < limit && batch.Len() < batchSize && len(batch.Buffer()) < batching.BlockMax; s.advance() {
		batch.Append(s.next.Value)
		if s.next.HasKey {
			batch.SetHeader(batch.Len()-1, "timestamp", strconv.AppendInt(digits[:0], s.next.Key, 10))
		}
	}
	return batch, nil
}
