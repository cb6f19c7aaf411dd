package schema

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// ContentType is that of the registry's API.
const ContentType = "application/vnd.schemaregistry.v1+json"

const (
	requestTimeout = 30 * time.Second
	maxAnswerBytes = 64 << 20
	maxServers     = 32
)

// Error is a registry's refusal.
type Error struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Status is the HTTP status: the first three digits of the code.
func (e *Error) Status() int {
	status := e.Code
	for status > 999 {
		status /= 10
	}
	return status
}

// Is tells a missing schema from a plain 404, which is a wrong URL.
func (e *Error) Is(target error) bool {
	return target == ErrNotFound && e.Code/100 == http.StatusNotFound || target == ErrUnavailable && e.Status() >= 500
}

// foreignAnswer is an answer that is not of a registry's API.
type foreignAnswer struct {
	status int
	why    string
}

func (a foreignAnswer) Error() string { return ErrUnavailable.Error() + ": " + a.why }
func (foreignAnswer) Unwrap() error   { return ErrUnavailable }

// outageOf is err if it may pass, and nil for a refusal. It is for requests that one can do without.
func outageOf(err error) error {
	status := 0
	if refusal, ok := errors.AsType[*Error](err); ok {
		status = refusal.Status()
	} else if foreign, ok := errors.AsType[foreignAnswer](err); ok {
		status = foreign.status
	}
	switch {
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status >= 500 && status != http.StatusNotImplemented,
		status == 0 && errors.Is(err, ErrUnavailable):
		return err
	}
	return nil
}

// Client speaks the API of Confluent's registry. franz-go's client is bound to HTTP and reads answers
// of any size; this one also runs within a node and over a relay.
type Client struct {
	// Send returns the body of a successful answer. A refusal is an *Error.
	Send func(ctx context.Context, method, path string, body []byte) ([]byte, error)

	context string // that the URL names, or ""
}

var (
	nextURL       = regexp.MustCompile(`\s*,[\s,]*((?i)https?://)`) // a password may have a comma
	contextSuffix = regexp.MustCompile(`/contexts/:?\.?([^/:]*):?$`)
)

// parseURLs returns the servers of a list, and the context that they name.
func parseURLs(list string) (servers []*url.URL, context string, _ error) {
	for address := range strings.SplitSeq(nextURL.ReplaceAllString(strings.Trim(list, ", \t\r\n"), "\n$1"), "\n") {
		base, err := url.Parse(strings.TrimRight(address, "/"))
		if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" || strings.ContainsAny(address, "?#") ||
			strings.ContainsAny(base.Host+base.Path, ",@") || len(servers) == maxServers {
			// Not quoted: it may hold a password.
			return nil, "", fmt.Errorf("want a URL such as http://HOST:8081, or up to %d with commas between them, with any user and password percent-encoded", maxServers)
		}
		named := ""
		if match := contextSuffix.FindStringSubmatch(base.Path); match != nil {
			if named = "." + match[1]; named == DefaultContext {
				base.Path = strings.TrimSuffix(base.Path, match[0])
			}
		}
		if len(servers) > 0 && named != context {
			return nil, "", errors.New("the URLs name different contexts")
		}
		servers, context = append(servers, base), named
	}
	return servers, context, nil
}

// NewClient returns a client of the registry at address: URLs with commas between them, each with any
// user and password. caFile, unless empty, has the certificates to trust. It opens no connection.
func NewClient(address, caFile string) (*Client, error) {
	servers, context, err := parseURLs(address)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{}
	if caFile != "" {
		text, err := textfile.Read(caFile, MaxBytes)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no PEM certificate", caFile)
		}
	}
	client := &http.Client{
		Timeout:       requestTimeout,
		Transport:     trust.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, IdleConnTimeout: time.Minute}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	if len(servers) == 1 {
		return &Client{sendTo(client, servers[0]), context}, nil
	}
	f := new(failover)
	for _, base := range servers {
		f.servers = append(f.servers, sendTo(client, base))
	}
	return &Client{f.send, context}, nil
}

func sendTo(client *http.Client, base *url.URL) sendFunc {
	return func(ctx context.Context, method, path string, body []byte) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, method, base.String()+path, bytes.NewReader(body))
		var response *http.Response
		if err == nil {
			request.Header.Set("Content-Type", ContentType)
			response, err = client.Do(request)
		}
		err = servertext.WithoutURL(err)
		if err != nil {
			return nil, fmt.Errorf("%w at %s: %w", ErrUnavailable, base.Host, err)
		}
		answer, err := ReadAnswer(response)
		if bytes.HasPrefix(bytes.TrimSpace(answer), []byte("<")) {
			return nil, foreignAnswer{http.StatusOK, "its answer is not that of a registry, but a web page"}
		}
		return answer, err
	}
}

// ReadAnswer turns a response into what Send returns, and closes it.
func ReadAnswer(response *http.Response) ([]byte, error) {
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxAnswerBytes))
	if err != nil {
		return nil, fmt.Errorf("%w: read its answer: %w", ErrUnavailable, err)
	}
	if response.StatusCode == http.StatusOK {
		return body, nil
	}
	refusal := new(Error)
	if json.Unmarshal(body, refusal) != nil || refusal.Status() != response.StatusCode || refusal.Message == "" {
		return nil, foreignAnswer{response.StatusCode, fmt.Sprintf("it answered HTTP %d; check its URL, user and password", response.StatusCode)}
	}
	refusal.Message = fmt.Sprintf("%.4000s", refusal.Message)
	return nil, refusal
}

func call[T any](ctx context.Context, c *Client, method, path string, request any) (answer T, err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return answer, err
		}
	}
	if body, err = c.Send(ctx, method, path, body); err != nil {
		return answer, err
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return *new(T), foreignAnswer{http.StatusOK, "its answer is not that of a registry: " + err.Error()}
	}
	return answer, nil
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

func (id ID) path() string {
	if id.Number == 0 {
		return "/schemas/guids/" + id.String()
	}
	return "/schemas/ids/" + id.String()
}

// ByID fetches a schema.
func (c *Client) ByID(ctx context.Context, id ID) (Version, error) { return c.byID(ctx, id, "") }

func (c *Client) byID(ctx context.Context, id ID, subject string) (Version, error) {
	v, err := call[Version](ctx, c, http.MethodGet, id.pathWith("", subject, false), nil)
	if err == nil && v.Text == "" {
		err = fmt.Errorf("%w: its answer has no schema; check its URL", ErrUnavailable)
	}
	return v, err
}

// ContextID is the number that a GUID has in one context.
type ContextID struct {
	Context string `json:"context"`
	ID      int    `json:"id"`
}

// Subjects lists the subjects.
func (c *Client) Subjects(ctx context.Context) ([]string, error) {
	return call[[]string](ctx, c, http.MethodGet, "/subjects", nil)
}

// Versions lists the versions of a subject.
func (c *Client) Versions(ctx context.Context, subject string) ([]int, error) {
	return call[[]int](ctx, c, http.MethodGet, subjectPath(subject)+"/versions", nil)
}

// Version fetches Latest, or a version by its number even if that is soft-deleted.
func (c *Client) Version(ctx context.Context, subject string, version int) (Version, error) {
	which := strconv.Itoa(version) + "?deleted=true"
	if version == Latest {
		which = "latest"
	}
	return call[Version](ctx, c, http.MethodGet, subjectPath(subject)+"/versions/"+which, nil)
}

// Lookup finds d among the versions of a subject.
func (c *Client) Lookup(ctx context.Context, subject string, d Definition) (Version, error) {
	return call[Version](ctx, c, http.MethodPost, subjectPath(subject), d)
}

// Register adds d to a subject, unless it is there.
func (c *Client) Register(ctx context.Context, subject string, d Definition) (Version, error) {
	v, err := call[Version](ctx, c, http.MethodPost, subjectPath(subject)+"/versions", d)
	if v.Subject = subject; err == nil && v.Version == 0 { // older registries answer with the id alone
		return c.Lookup(ctx, subject, d)
	}
	return v, err
}

// Verdict is the result of a compatibility check.
type Verdict struct {
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages,omitzero"`
}

// Check asks whether Register would accept d.
func (c *Client) Check(ctx context.Context, subject string, d Definition) (Verdict, error) {
	return call[Verdict](ctx, c, http.MethodPost, "/compatibility"+subjectPath(subject)+"/versions?verbose=true", d)
}

// Delete removes a version, or with version 0 the subject.
func (c *Client) Delete(ctx context.Context, subject string, version int, permanent bool) error {
	path := subjectPath(subject)
	if version != 0 {
		path += "/versions/" + strconv.Itoa(version)
	}
	_, err := c.Send(ctx, http.MethodDelete, path+"?permanent="+strconv.FormatBool(permanent), nil)
	return err
}

func configPath(subject string) string {
	return strings.TrimSuffix("/config/"+url.PathEscape(subject), "/")
}

// Level returns the compatibility level that applies to a subject; for "", the default.
func (c *Client) Level(ctx context.Context, subject string) (string, error) {
	config, err := call[struct{ CompatibilityLevel string }](ctx, c, http.MethodGet, configPath(subject)+"?defaultToGlobal=true", nil)
	return config.CompatibilityLevel, err
}

// SetLevel sets what Level returns.
func (c *Client) SetLevel(ctx context.Context, subject, level string) error {
	_, err := call[struct{}](ctx, c, http.MethodPut, configPath(subject), map[string]string{"compatibility": level})
	return err
}

// RelayTag is the tagged field of Kafka's DescribeCluster that carries a path, and back a Relayed as JSON.
const RelayTag = 0x5352

// Relayed is the built-in registry's answer to a GET that came over a Kafka or fleet connection,
// which needs no second address or login. The zero value says that there is no such registry.
type Relayed struct {
	Body    []byte `json:"body,omitempty"`
	Refusal *Error `json:"refusal,omitempty"`
	// Incomplete says that a link may still bring what was not found.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Forbidden reports whether the ACLs have refused the request.
func (r Relayed) Forbidden() bool {
	return r.Refusal != nil && r.Refusal.Status() == http.StatusForbidden
}

// Result is what Client.Send returns for r, or for the failure to get it.
func (r Relayed) Result(failure error) ([]byte, error) {
	switch {
	case failure != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, failure)
	case r.Refusal != nil:
		return nil, r.Refusal
	case r.Body == nil:
		return nil, ErrNoRegistry
	}
	return r.Body, nil
}

// ReadOnly returns a Client that can only get.
func ReadOnly(get func(ctx context.Context, path string) ([]byte, error)) *Client {
	return &Client{Send: func(ctx context.Context, method, path string, _ []byte) ([]byte, error) {
		if method != http.MethodGet {
			return nil, errors.New("the schema registry can only be read from here: name it with --schema-registry URL")
		}
		return get(ctx, path)
	}}
}
