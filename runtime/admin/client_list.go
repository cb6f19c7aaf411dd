package admin

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
)

// serversMax bounds a list of servers.
const serversMax = 64

// NewListClient is NewClient for one server, or for several of one cluster with commas between
// them. It asks the first that can serve, and goes on to another when that one no longer can.
// A change that may have reached a server is never sent again. warn gets a line for each
// server that is skipped.
func NewListClient(servers string, warn func(line string)) (*Client, error) {
	entries := splitServers(servers)
	if len(entries) == 1 {
		return NewClient(servers)
	}
	if len(entries) > serversMax {
		return nil, fmt.Errorf("--server has %d entries: want at most %d", len(entries), serversMax)
	}
	l := &serverList{warn: warn, choosing: make(task.Semaphore, 1)}
	var names []string
	for i, entry := range entries {
		c, err := newEntry(entry)
		if err != nil {
			return nil, fmt.Errorf("entry %d of %d in the list of servers: %w", i+1, len(entries), err)
		}
		if !slices.Contains(entries[:i], entry) {
			l.members, names = append(l.members, &member{Client: c}), append(names, c.server)
		}
	}
	if len(l.members) == 1 {
		return l.members[0].Client, nil
	}
	return &Client{server: strings.Join(names, ","), http: &http.Client{Timeout: time.Minute}, list: l}, nil
}

// newEntry is stricter than NewClient, which takes a host without a port for a directory.
func newEntry(entry string) (*Client, error) {
	if entry == "" {
		return nil, errors.New("it is empty; remove a comma from --server or SLUICE_SERVER")
	}
	c, err := NewClient(entry)
	if err == nil && !isServer(entry) && !strings.Contains(entry, "/") {
		return nil, fmt.Errorf("--server %s: want HOST:PORT, http://HOST:PORT, or the path of a node's socket or data directory", c.server)
	}
	return c, err
}

// firstEntry ends at a comma that is not in a URL's user or password.
var firstEntry = regexp.MustCompile(`^\s*(https?://[^/@]*@)?[^,]*`)

// splitServers returns the entries of a list. A path with commas is one entry if it exists,
// or if nothing after a comma is a server by itself: its node may be about to create it.
func splitServers(text string) (entries []string) {
	for rest, more := text, true; more; {
		entry := firstEntry.FindString(rest)
		entries = append(entries, strings.TrimSpace(entry))
		rest, more = strings.CutPrefix(rest[len(entry):], ",")
	}
	first := entries[0]
	startsAsPath := strings.HasPrefix(first, "unix:") || strings.Contains(first, "/") && !strings.Contains(first, "://")
	onlyPath := startsAsPath && !slices.ContainsFunc(entries[1:], func(e string) bool { return e == "" || isServer(e) })
	if len(entries) == 1 || onlyPath || exists(strings.TrimSuffix(pathOf(text), "/"+SocketName)) {
		return []string{text}
	}
	return entries
}

// isServer reports whether entry can hardly be the end of another path.
func isServer(entry string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(entry, prefix) }
	return slices.ContainsFunc([]string{"/", "./", "../", "unix:"}, hasPrefix) || strings.Contains(entry, "://") || isHostPort(entry) || exists(entry)
}

func exists(path string) bool {
	_, err := os.Stat(storedir.Follow(path))
	return err == nil
}
