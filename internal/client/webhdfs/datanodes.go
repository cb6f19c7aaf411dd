package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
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
