// Package hbase writes to one column family of an HBase table over HBase's RPC.
//
// ZooKeeper names the server of hbase:meta, and hbase:meta the server of each region
// (locate.go). Mutations go to those servers in Multi calls (write.go, conn.go). Field
// numbers are those of HBase's Client.proto, HBase.proto and RPC.proto.
package hbase

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// Config says where and how a Client writes.
type Config struct {
	ZooKeeper   zookeeper.Ensemble
	ZnodeParent string
	Table       string // as ParseTable returns it
	Family      string
	User        string            // for simple authentication
	Kerberos    *hadoopsasl.HBase // nil: simple authentication
	Timeout     time.Duration     // of one call
	SkipWAL     bool
	// MaxCellBytes bounds the row key, qualifier and value of a cell together; 0 is no limit.
	MaxCellBytes int
}

// Client connects when it is first used. It is for one goroutine at a time, and has
// none of its own.
type Client struct {
	config  Config
	meta    string // address of the server of hbase:meta; "" if unknown
	regions regionCache
	encoder encoder
	conns   map[string]*conn // by address
}

// New returns a Client that has opened nothing yet.
func New(config Config) *Client {
	return &Client{config: config, conns: map[string]*conn{}}
}

// Close closes the client's connections.
func (c *Client) Close() {
	for _, conn := range c.conns {
		conn.close()
	}
	clear(c.conns)
}

var tableName = regexp.MustCompile(`^([\p{L}\p{N}_]+:)?[\p{L}\p{N}_][\p{L}\p{N}_.-]*$`)

// ParseTable checks a table name and returns it as hbase:meta spells it.
func ParseTable(name string) (string, error) {
	if !tableName.MatchString(name) || len(name) > 255 {
		return "", errors.New("it must be TABLE or NAMESPACE:TABLE, of at most 255 letters, digits and _ . -")
	}
	return strings.TrimPrefix(name, "default:"), nil
}

// Retries cover a region that splits or moves, about 2.5 s in all. The caller learns
// of a longer outage, so that it can report it.
const maxRetries = 6

var retryDelay = backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}

var whileTransient = retryDelay.Times(maxRetries).If(isTransient)

// connect returns the open connection to a region server, or a new one.
func (c *Client) connect(ctx context.Context, address string) (*conn, error) {
	if conn := c.conns[address]; conn != nil && !conn.closed {
		return conn, nil
	}
	delete(c.conns, address)
	conn, err := dial(ctx, address, &c.config)
	if err == nil {
		c.conns[address] = conn
	}
	return conn, err
}

// call makes one call to a region server.
func (c *Client) call(ctx context.Context, address, method string, request pb.Builder) (pb.Message, error) {
	conn, err := c.connect(ctx, address)
	if err == nil {
		err = conn.send(ctx, method, request)
	}
	if err != nil {
		return pb.Message{}, err
	}
	return conn.receive(ctx)
}

// exception is a Java exception that a server has thrown.
type exception struct {
	class   string // without its package
	message string
}

func newException(class, stackTrace string) *exception {
	message, _, _ := strings.Cut(stackTrace, "\n")
	message = strings.TrimPrefix(message, class+": ")
	return &exception{class: servertext.OneLine(class[strings.LastIndexByte(class, '.')+1:]), message: servertext.OneLine(message)}
}

func (e *exception) Error() string { return e.class + ": " + e.message }

// threw reports whether err is an exception of one of the classes.
func threw(err error, classes ...string) bool {
	e, ok := errors.AsType[*exception](err)
	return ok && slices.Contains(classes, e.class)
}

// isRejection reports whether err is about the content of a mutation, which HBase
// will therefore never take. For any other error the mutation is retried.
func isRejection(err error) bool {
	e, ok := errors.AsType[*exception](err)
	return ok && (e.class == "ConstraintException" ||
		e.class == "DoNotRetryIOException" && strings.HasPrefix(e.message, "Cell") && strings.Contains(e.message, "exceeds limit"))
}

// lastingError is a failure that a retry within seconds would not cure.
type lastingError struct{ error }

func (e lastingError) Unwrap() error { return e.error }

func lasting(format string, args ...any) error { return lastingError{fmt.Errorf(format, args...)} }

// isTransient reports whether a prompt retry may succeed.
func isTransient(err error) bool {
	_, lasts := errors.AsType[lastingError](err)
	return !lasts && !threw(err, "DoNotRetryIOException", "ConstraintException", "NoSuchColumnFamilyException",
		"AccessDeniedException", "SpaceLimitingException", "FatalConnectionException", "BadAuthException")
}

// explain adds the table to err, and the next step where it is known.
func (c *Client) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case threw(err, "NoSuchColumnFamilyException"):
		err = fmt.Errorf("it has no column family %q; add the family, or correct columnFamily", c.config.Family)
	case threw(err, "AccessDeniedException") && strings.Contains(err.Error(), "Authentication is required"):
		err = fmt.Errorf("%w; set kerberosPrincipal and kerberosKeytab, and point HBASE_CONF_DIR at the cluster's hbase-site.xml", err)
	case threw(err, "AccessDeniedException"):
		err = fmt.Errorf("%w; check the sink's user and its grants", err)
	}
	return fmt.Errorf("HBase table %s: %w", c.config.Table, err)
}
