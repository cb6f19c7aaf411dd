package access

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// AuditRoute reads the log. Like every request that needs an admin, it is recorded there.
const AuditRoute = "GET /api/v1/audit"

// AuditLine is a line of the audit log.
type AuditLine audit.Line

// AuditPage is a part of a node's audit log, newest first.
type AuditPage struct {
	Node   string      `json:"node"`
	Nodes  []string    `json:"nodes"`
	Output string      `json:"output"` // file, stderr or off
	Lines  []AuditLine `json:"lines"`
	Next   string      `json:"next,omitempty"`
}

// AuditChain is the state of a log's hash chain.
type AuditChain struct {
	Intact  bool   `json:"intact"`
	Problem string `json:"problem,omitempty"`
	audit.Report
}

// AuditReader reads a node's audit log.
type AuditReader struct {
	log       *audit.Log
	verifying task.Semaphore // one at a time: a check hashes the whole log
}

// NewAuditReader returns the reader of log, which is nil on a node without one.
func NewAuditReader(log *audit.Log) *AuditReader {
	return &AuditReader{log: log, verifying: make(task.Semaphore, 1)}
}

// ParseAuditQuery reads the parameters q, type, reads, limit and cursor.
func ParseAuditQuery(v url.Values) (audit.Query, error) {
	q, err := paging.Parse[AuditLine](v, nil)
	kind, reads := audit.Type(v.Get("type")), v.Get("reads") == "true"
	const failed = "failed"
	if !slices.Contains([]audit.Type{"", audit.Login, audit.Denial, audit.Change, audit.Intent, audit.Gap, failed}, kind) {
		err = fmt.Errorf("type=%.32q: want login, denial, change, intent, gap or failed", kind)
	}
	return audit.Query{Limit: q.Limit, Cursor: v.Get("cursor"), Match: func(l audit.Line) bool {
		if !reads && l.Intact && l.OK && strings.HasPrefix(l.Request, AuditRoute) {
			return false
		}
		return (kind == "" || kind == l.Type || kind == failed && !l.OK) &&
			q.Matches(string(l.Principal), l.Host, l.Listener, l.Mechanism, l.Request, l.Operation, l.Resource, l.Detail)
	}}, err
}

// Search returns a page without Node and Nodes.
func (a *AuditReader) Search(ctx context.Context, q audit.Query) (AuditPage, error) {
	page := AuditPage{Output: "file", Lines: []AuditLine{}}
	switch {
	case a.log == nil:
		page.Output = "off"
	case a.log.Path() == "":
		page.Output = "stderr"
	default:
		lines, next, err := audit.Search(ctx, a.log.Path(), q)
		if err != nil {
			return page, err
		}
		for _, l := range lines {
			page.Lines = append(page.Lines, AuditLine(l))
		}
		page.Next = next
	}
	return page, nil
}

// ErrNoAuditFile is a request to verify a log that the node does not keep in files.
var ErrNoAuditFile = errors.New("the node keeps no audit log in a file; start it with --audit-log PATH")

// Verify checks the whole chain. A broken one is no error.
func (a *AuditReader) Verify(ctx context.Context) (AuditChain, error) {
	if a.log == nil || a.log.Path() == "" {
		return AuditChain{}, ErrNoAuditFile
	}
	if err := a.verifying.Acquire(ctx); err != nil {
		return AuditChain{}, err
	}
	defer a.verifying.Release()
	report, err := audit.Verify(a.log.Path())
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return AuditChain{}, err
	} else if err != nil {
		return AuditChain{Problem: err.Error()}, nil
	}
	return AuditChain{Intact: true, Report: report}, nil
}
