package webhdfs

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
)

// minUploadRate, in bytes a second, extends the timeout of a large write, which the DataNodes have to sync.
const minUploadRate = 1 << 20

// Create writes a new file, and the directories above it. It fails with fs.ErrExist
// rather than overwrite. A replication of 0 is the server's default.
func (c *Client) Create(ctx context.Context, path string, data []byte, replication int) error {
	params := url.Values{
		"overwrite": {"false"}, "permission": {c.creation.fileMode},
		"createflag": {"CREATE,SYNC_BLOCK,SHOULD_REPLICATE"}, // an erasure-coded file cannot be appended to or truncated
	}
	if c.creation.blockSize > 0 {
		params.Set("blocksize", strconv.FormatInt(c.creation.blockSize, 10))
	}
	if replication > 0 {
		params.Set("replication", strconv.Itoa(replication))
	}
	return c.upload(ctx, request{http.MethodPut, "CREATE", path, params}, data)
}

// Append adds data to a file and closes it again. After an error any part of data may be
// in the file, or may still arrive.
func (c *Client) Append(ctx context.Context, path string, data []byte) error {
	return c.upload(ctx, request{method: http.MethodPost, op: "APPEND", path: path}, data)
}

func (c *Client) upload(ctx context.Context, r request, data []byte) error {
	ctx, cancel := stall.WithTimeout(ctx, c.timeout+time.Duration(len(data)/minUploadRate)*time.Second)
	defer cancel()
	resp, err := c.transfer(ctx, r, data)
	if err == nil {
		_ = resp.Body.Close()
	}
	return r.wrap(err)
}

var errStalled = errors.New("no data in time")

// Open reads a file from offset on. The timeout holds for each Read, not for the whole.
func (c *Client) Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error) {
	return c.open(ctx, path, url.Values{"offset": {strconv.FormatInt(offset, 10)}})
}

// OpenRange is Open for at most length bytes.
func (c *Client) OpenRange(ctx context.Context, path string, offset, length int64) (io.ReadCloser, error) {
	return c.open(ctx, path, url.Values{"offset": {strconv.FormatInt(offset, 10)}, "length": {strconv.FormatInt(length, 10)}})
}

func (c *Client) open(ctx context.Context, path string, params url.Values) (io.ReadCloser, error) {
	r := request{http.MethodGet, "OPEN", path, params}
	ctx, cancel := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(c.timeout, func() { cancel(errStalled) })
	defer watchdog.Stop()
	resp, err := c.transfer(ctx, r, nil)
	if err != nil {
		cancel(nil)
		return nil, r.wrap(err)
	}
	return &download{resp.Body, watchdog, c.timeout, cancel}, nil
}

type download struct {
	body     io.ReadCloser
	watchdog *time.Timer // runs during a Read
	timeout  time.Duration
	cancel   context.CancelCauseFunc
}

func (d *download) Read(p []byte) (int, error) {
	d.watchdog.Reset(d.timeout)
	defer d.watchdog.Stop()
	return d.body.Read(p)
}

func (d *download) Close() error {
	defer d.cancel(nil)
	return d.body.Close()
}
