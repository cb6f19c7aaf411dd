package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
)

const (
	maxRedirects = 16               // asked for in one transfer
	deadFor      = 30 * time.Second // how long a DataNode that refused a connection is avoided
)

// dataNodes remembers which DataNodes are unreachable. A NameNode goes on redirecting to
// a dead one for ten minutes.
type dataNodes struct {
	mu   sync.Mutex
	dead map[string]time.Time // by HTTP address
	good string               // the last that took a connection
}

func (d *dataNodes) note(address string, reachable bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if reachable {
		d.good = address
		delete(d.dead, address)
		return
	}
	if d.dead == nil {
		d.dead = map[string]time.Time{}
	}
	d.dead[address] = time.Now()
	if d.good == address {
		d.good = ""
	}
}

// choose returns offered, another DataNode if that is dead (any can serve any file), or "".
func (d *dataNodes) choose(offered string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.dead, func(_ string, since time.Time) bool { return time.Since(since) > deadFor })
	if _, dead := d.dead[offered]; dead {
		return d.good
	}
	return offered
}

func (d *dataNodes) deadHosts() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var hosts []string
	for address := range d.dead {
		if host, _, err := net.SplitHostPort(address); err == nil {
			hosts = append(hosts, host)
		}
	}
	return strings.Join(hosts, ",")
}

// transfer runs an operation that the NameNode redirects to a DataNode. It repeats only
// what never connected, so body is written at most once. The caller closes the reply.
func (c *Client) transfer(ctx context.Context, r request, body []byte) (*http.Response, error) {
	var failure error
	for attempt := range maxRedirects {
		// The NameNode excludes whole hosts, which may have other DataNodes: try without too.
		excluding := attempt%2 == 1
		u, err := c.redirect(ctx, r, excluding)
		if err != nil && excluding {
			continue
		}
		if err != nil {
			return nil, err
		}
		if host := c.dataNodes.choose(u.Host); host != "" {
			u.Host = host
		} else if failure != nil || attempt < maxRedirects/2 {
			continue
		}
		resp, err := c.send(ctx, r.method, u, body)
		if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
			err = readError(resp)
		}
		if err == nil {
			c.dataNodes.note(u.Host, true)
			return resp, nil
		}
		failure = fmt.Errorf("DataNode %s: %w", u.Host, err)
		if !notConnected(err) || ctx.Err() != nil {
			break
		}
		c.dataNodes.note(u.Host, false)
	}
	return nil, failure
}

// redirect asks the NameNode where to send r.
func (c *Client) redirect(ctx context.Context, r request, excluding bool) (u *url.URL, err error) {
	if excluding {
		params := url.Values{"excludedatanodes": {c.dataNodes.deadHosts()}}
		maps.Copy(params, r.params)
		r.params = params
	}
	var location string
	err = c.askNameNode(ctx, r, func(resp *http.Response) error {
		if location = resp.Header.Get("Location"); resp.StatusCode != http.StatusTemporaryRedirect {
			return &RemoteError{Status: resp.StatusCode}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	u, err = url.Parse(location)
	switch {
	case err != nil || u.Host == "":
		return nil, errors.New("the NameNode's redirect is not a URL")
	case u.Scheme != "https" && u.Scheme != c.scheme:
		return nil, fmt.Errorf("the NameNode redirects from %s to %s; check dfs.http.policy", c.scheme, u.Scheme)
	case strings.HasPrefix(u.Path, apiRoot+"/"):
		setPath(u, r.path) // the NameNode leaves % and + as they are, and the DataNode decodes them
	}
	return u, nil
}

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
