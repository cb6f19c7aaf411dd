package beside

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// cold fills the topic, drops the server's files from the page cache, and consumes the topic
// while a producer writes to another at a fixed rate. The producer's latency counts while the consumer reads.
func (c *client) cold(ctx context.Context) error {
	from, sent, err := c.produce(ctx)
	if err != nil {
		return err
	}
	c.values = values{} // filling is not measured

	writer := *c
	writer.topic += "-live"
	if err := writer.createTopic(ctx); err != nil {
		return err
	}
	load := loadgen.Producer{Records: c.Rate * int(coldLimit.Seconds()), Values: loadgen.RandomValues(c.Size)}
	producer, before, err := writer.pacedProducer(ctx, load.Records)
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := errors.Join(c.settle(), dropFromCache(c.Dir)); err != nil {
		return err
	}

	skip := max(c.Rate/2, 1) // the producer gets going first
	var diskBefore float64
	var reading sync.WaitGroup
	consumed := make(chan error, 1)
	load.More = func(i int) bool {
		if i == skip {
			diskBefore = c.Measured.DiskRead()
			reading.Go(func() { consumed <- c.consume(ctx, from, sent) })
		}
		return i <= skip || len(consumed) == 0
	}
	n, ack, err := c.paced(ctx, producer, load, skip)
	if err == nil && n == load.Records {
		err = fmt.Errorf("the consumer took more than %v; lower -mb", coldLimit)
	}
	if err != nil {
		return err
	}
	reading.Wait()
	c.values["disk_read_share"] = (c.Measured.DiskRead() - diskBefore) / float64(sent*c.Size)
	c.values.percentiles("ack", ack)
	return errors.Join(<-consumed, writer.expect(ctx, before, n), writer.deleteTopic(ctx))
}

const coldLimit = time.Minute

// dropFromCache evicts the clean pages of the files below dir.
func dropFromCache(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = withFile(path, measure.DropFromCache)
		}
		if errors.Is(err, fs.ErrNotExist) { // the server is running
			return nil
		}
		return err
	})
}
