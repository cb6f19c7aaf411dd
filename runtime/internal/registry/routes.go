package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
)

// Limits of a request.
const (
	MaxBodyBytes    = 4 << 20
	maxSubjectBytes = 1000
)

// Confluent's error codes. Clients also match the beginnings of some messages.
const (
	Forbidden   = 40301
	Unavailable = 50301
	// NotPermitted is a change that the registry's mode rules out.
	NotPermitted = 42205

	noSubject         = 40401
	noVersion         = 40402
	noSchema          = 40403
	subjectDeleted    = 40404
	subjectNotDeleted = 40405
	versionDeleted    = 40406
	versionNotDeleted = 40407
	noConfig          = 40408
	noMode            = 40409
	incompatible      = 40901
	invalidSchema     = 42201
	invalidVersion    = 42202
	invalidLevel      = 42203
	invalidMode       = 42204
	referenced        = 42206
	invalidSubject    = 42208
)

// Refuse returns a *schema.Error.
func Refuse(code int, format string, args ...any) error {
	return &schema.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Access is what a request does to a subject, a context (":.C:") or the registry ("").
type Access int

// The kinds of access.
const (
	List Access = iota // Read, of one among many: a refusal only leaves it out
	Read
	Write
	Delete
	Configure
)

// Request is a request of the REST API.
type Request struct {
	Method, URI string
	Body        []byte
}

// Result is the answer to a Request.
type Result struct {
	Body []byte
	// Records must be committed before Body is sent.
	Records []Record
	Subject string
}

// In a pattern S is a subject, and * a version or an id.
var routes = []struct {
	method, pattern string
	access          Access
	serve           func(*call) (any, error)
}{
	{"GET", "", List, func(*call) (any, error) { return struct{}{}, nil }},
	{"GET", "contexts", List, (*call).listContexts},
	{"GET", "schemas", List, (*call).listSchemas},
	{"GET", "schemas/types", List, func(*call) (any, error) { return []string{schema.JSON, schema.Protobuf, schema.Avro}, nil }},
	{"GET", "schemas/ids/*", List, (*call).getByID},
	{"GET", "schemas/ids/*/schema", List, textOf((*call).getByID)},
	{"GET", "schemas/ids/*/subjects", List, (*call).subjectsOfID},
	{"GET", "schemas/ids/*/versions", List, (*call).versionsOfID},
	{"GET", "schemas/guids/*", List, (*call).getByGUID},
	{"GET", "schemas/guids/*/ids", List, (*call).idsOfGUID},
	{"GET", "subjects", List, (*call).listSubjects},
	{"POST", "subjects/S", Read, (*call).lookup},
	{"DELETE", "subjects/S", Delete, (*call).deleteSubject},
	{"GET", "subjects/S/metadata", Read, (*call).getByMetadata},
	{"GET", "subjects/S/versions", Read, (*call).listVersions},
	{"POST", "subjects/S/versions", Write, (*call).register},
	{"GET", "subjects/S/versions/*", Read, (*call).getVersion},
	{"DELETE", "subjects/S/versions/*", Delete, (*call).deleteVersion},
	{"GET", "subjects/S/versions/*/schema", Read, textOf((*call).getVersion)},
	{"GET", "subjects/S/versions/*/referencedby", Read, (*call).referencedBy},
	{"POST", "compatibility/subjects/S/versions", Read, (*call).check},
	{"POST", "compatibility/subjects/S/versions/*", Read, (*call).check},
	{"GET", "config", List, (*call).getConfig},
	{"PUT", "config", Configure, (*call).putConfig},
	{"DELETE", "config", Configure, (*call).deleteConfig},
	{"GET", "config/S", Read, (*call).getConfig},
	{"PUT", "config/S", Configure, (*call).putConfig},
	{"DELETE", "config/S", Configure, (*call).deleteConfig},
	{"GET", "mode", List, (*call).getMode},
	{"PUT", "mode", Configure, (*call).putMode},
	{"DELETE", "mode", Configure, (*call).deleteMode},
	{"GET", "mode/S", Read, (*call).getMode},
	{"PUT", "mode/S", Configure, (*call).putMode},
	{"DELETE", "mode/S", Configure, (*call).deleteMode},
}

// call is one request, under the State's read lock.
type call struct {
	*State
	allow   func(Access, string) error
	context string // of the path
	subject string // qualified
	arg     string
	query   url.Values
	body    []byte
	records []Record

	memory   membudget.Lease // see parseText
	reserved int64
}

// Serve answers q without changing s. allow authorizes its caller.
func (s *State) Serve(q Request, allow func(access Access, subject string) error) (Result, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := &call{State: s, allow: allow, context: schema.DefaultContext, body: q.Body, memory: schema.WorkPool().Lease()}
	defer c.memory.Release()
	answer, err := c.route(q)
	if err != nil {
		return Result{Subject: c.subject}, err
	}
	body, isText := answer.([]byte)
	if !isText {
		body = encode(answer)
	}
	return Result{body, c.records, c.subject}, nil
}

func (c *call) route(q Request) (_ any, err error) {
	path, query, _ := strings.Cut(q.URI, "?")
	c.query, err = url.ParseQuery(query)
	parts := strings.Split(strings.Trim(path, "/"), "/")
	for i := 0; i < len(parts) && err == nil; i++ {
		parts[i], err = url.PathUnescape(parts[i])
	}
	if err != nil {
		return nil, Refuse(http.StatusBadRequest, "Bad URL: %v", err)
	}
	if len(parts) > 2 && parts[0] == "contexts" {
		c.context, parts = "."+strings.TrimPrefix(strings.Trim(parts[1], ":"), "."), parts[2:]
	}
	status := http.StatusNotFound
	for _, r := range routes {
		if !c.match(strings.Split(r.pattern, "/"), parts) {
			continue
		}
		if status = http.StatusMethodNotAllowed; r.method != q.Method {
			continue
		}
		if err := c.admit(r.access, strings.Contains(r.pattern, "subjects/S")); err != nil {
			return nil, err
		}
		return r.serve(c)
	}
	return nil, Refuse(status, "HTTP %d %s", status, http.StatusText(status))
}

func (c *call) match(pattern, parts []string) bool {
	c.subject, c.arg = "", ""
	if len(pattern) != len(parts) {
		return false
	}
	for i, want := range pattern {
		switch want {
		case "S":
			c.subject = parts[i]
		case "*":
			c.arg = parts[i]
		case parts[i]:
		default:
			return false
		}
	}
	return true
}

// admit resolves and authorizes the subject. ofVersions is false for configs and modes.
func (c *call) admit(access Access, ofVersions bool) error {
	c.subject = schema.Qualify(c.context, c.subject)
	if alias := c.configs[c.subject].text("alias"); alias != "" && ofVersions {
		c.subject = schema.Qualify(schema.ContextOf(c.subject), alias)
	}
	_, name := schema.SplitSubject(c.subject)
	if ofVersions && name == "" || strings.HasPrefix(name, ":.") || len(c.subject) > maxSubjectBytes || !utf8.ValidString(c.subject) || strings.ContainsFunc(c.subject, unicode.IsControl) {
		return Refuse(invalidSubject, "The subject %.100q is not valid: want 1 to %d bytes of UTF-8 without control characters", c.subject, maxSubjectBytes)
	}
	if access == List {
		return nil
	}
	return c.allow(access, c.subject)
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) read(into any) error {
	if err := json.Unmarshal(c.body, into); err != nil {
		return Refuse(http.StatusBadRequest, "The body is not the JSON of this request: %v", err)
	}
	return nil
}

func (c *call) write(records ...Record) { c.records = append(c.records, records...) }

// page applies offset and limit.
func page[T any](c *call, all []T) (any, error) {
	offset, badOffset := strconv.Atoi(cmp.Or(c.query.Get("offset"), "0"))
	limit, badLimit := strconv.Atoi(cmp.Or(c.query.Get("limit"), "-1"))
	if badOffset != nil || badLimit != nil || offset < 0 {
		return nil, Refuse(http.StatusBadRequest, "offset is a number from 0, and limit a number or -1")
	}
	if all = all[min(offset, len(all)):]; limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return append([]T{}, all...), nil
}
