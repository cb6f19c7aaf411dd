//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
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
	writer.topic, writer.values = c.topic+"-live", values{}
	if err := writer.createTopic(ctx); err != nil {
		return err
	}
	p, err := writer.pacer(ctx, c.Rate*int(coldLimit.Seconds()))
	if err != nil {
		return err
	}
	defer p.producer.Close()
	before, err := writer.end(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(c.settle(), dropFromCache(c.Dir)); err != nil {
		return err
	}

	p.began = time.Now()
	skip := max(c.Rate/2, 1) // the producer gets going first
	n := 0
	for ; n < skip; n++ {
		p.send(ctx, n)
	}
	diskBefore := c.Measured.diskRead()
	consumed := make(chan error, 1)
	go func() { consumed <- c.consume(ctx, from, sent) }()
	for ; n == skip || len(consumed) == 0; n++ {
		if n == len(p.sent) {
			return fmt.Errorf("the consumer took more than %v; lower -mb", coldLimit)
		}
		p.send(ctx, n)
	}
	if err := errors.Join(<-consumed, p.producer.Flush(ctx)); err != nil {
		return err
	}
	c.values["disk_read_share"] = (c.Measured.diskRead() - diskBefore) / float64(sent*c.Size)
	err = p.percentiles("ack", p.acked, skip, n)
	maps.Copy(c.values, writer.values)
	return errors.Join(err, writer.expect(ctx, before, n), writer.deleteTopic(ctx))
}

const coldLimit = time.Minute

// dropFromCache evicts the clean pages of the files below dir. It needs no privilege.
func dropFromCache(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var f *os.File
			if f, err = os.Open(path); err == nil {
				err = errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // the server is running
			return nil
		}
		return err
	})
}
