package sql

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

// server is a database and the way to reach it.
type server struct {
	hosts          []string
	connectTimeout time.Duration // per host
	postgres       bool
	connect        func(ctx context.Context, address string, dial dialer) (driver.Conn, error)
}

// dialer is also a pq.Dialer.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func (d dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

func (d dialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

func (d dialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d(ctx, network, address)
}

// session is one connection. It is closed after any error.
type session struct {
	server  *server
	db      *sql.DB
	standby bool // it refuses transactions that may write

	mu      sync.Mutex
	socket  net.Conn
	aborted bool
}

func newSession(server *server) *session {
	s := &session{server: server}
	s.db = sql.OpenDB(s)
	s.db.SetMaxOpenConns(1)
	return s
}

// Driver implements driver.Connector; database/sql does not use it.
func (s *session) Driver() driver.Driver { return nil }

// Connect implements driver.Connector: it takes the first host that accepts.
func (s *session) Connect(ctx context.Context) (driver.Conn, error) {
	var first error
	for _, host := range s.server.hosts {
		conn, err := s.connectTo(ctx, host)
		if err == nil {
			return conn, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, connectError{first}
}

func (s *session) connectTo(ctx context.Context, host string) (driver.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, s.server.connectTimeout)
	defer cancel()
	// pq's handshake ignores the context.
	stop := context.AfterFunc(ctx, func() { s.setSocket(nil) })
	conn, err := s.server.connect(ctx, host, func(dialCtx context.Context, network, address string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(dialCtx, network, address)
		if err == nil && dialCtx.Value(sessionKey{}) != nil { // not pq's request to cancel a query
			s.setSocket(socket)
		}
		return socket, err
	})
	if !stop() {
		if err == nil {
			_ = conn.Close()
		}
		return nil, fmt.Errorf("%s did not answer within %v", host, s.server.connectTimeout)
	}
	return conn, err
}

// sessionKey marks the contexts of this package, as opposed to those of a driver.
type sessionKey struct{}

// setSocket closes the previous one.
func (s *session) setSocket(socket net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.socket != nil {
		_ = s.socket.Close()
	}
	if s.socket = socket; s.aborted && socket != nil {
		_ = socket.Close()
	}
}

// abort ends a call to a server that does not answer, which pq would wait for.
func (s *session) abort() {
	s.mu.Lock()
	s.aborted = true
	s.mu.Unlock()
	s.setSocket(nil)
}

func (s *session) close() {
	_ = s.db.Close()
	s.abort()
}

// statement is SQL with its parameters.
type statement struct {
	prelude  string // runs first, in the same transaction
	text     string
	args     []any
	readOnly bool
	dirty    bool // READ UNCOMMITTED
	timeout  time.Duration
}

// query gives the statement's result to read. Its error is fit to be shown.
func (s *session) query(ctx context.Context, st statement, read func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, sessionKey{}, true), st.timeout)
	defer cancel()
	defer context.AfterFunc(ctx, s.abort)()
	err := s.transact(ctx, st, read)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return errors.New("timed out waiting for the database; check the server, add an index for the query, or raise query.timeout")
	case errors.As(err, new(resultError)):
		return err
	}
	return fmt.Errorf("%s; %s", servertext.OneLine(err.Error()), nextStep(err))
}

func (s *session) transact(ctx context.Context, st statement, read func(*sql.Rows) error) error {
	options := sql.TxOptions{ReadOnly: st.readOnly}
	if st.dirty {
		options.Isolation = sql.LevelReadUncommitted
	}
	options.ReadOnly = options.ReadOnly || s.standby
	tx, err := s.db.BeginTx(ctx, &options)
	if e, ok := errors.AsType[*pq.Error](err); ok && e.Code == "0A000" && !options.ReadOnly { // pq has asked for READ WRITE
		s.standby = true
		return s.transact(ctx, st, read)
	}
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if st.prelude != "" {
		if _, err := tx.ExecContext(ctx, st.prelude); err != nil {
			return err
		}
	}
	rows, err := tx.QueryContext(ctx, st.text, st.args...)
	if err != nil {
		return err
	}
	if err := cmp.Or(read(rows), rows.Err(), rows.Close()); err != nil {
		return err
	}
	return tx.Commit()
}

// connectError is a failure before the first statement.
type connectError struct{ error }

func (e connectError) Error() string { return "cannot connect: " + e.error.Error() }
func (e connectError) Unwrap() error { return e.error }

// resultError says why a result cannot be used, and the next step.
type resultError string

func (e resultError) Error() string { return string(e) }

func nextStep(err error) string {
	var state string // SQLSTATE
	if e, ok := errors.AsType[*pq.Error](err); ok {
		state = string(e.Code)
	} else if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		state = string(e.SQLState[:])
	}
	connecting := errors.As(err, new(connectError))
	switch {
	case strings.HasPrefix(state, "28"):
		return "check hibernate.connection.user and hibernate.connection.password"
	case connecting && strings.Contains(err.Error(), "x509: "):
		return "name the server's CA in the URL (sslrootcert or trustCertificateKeyStoreUrl), and use a host name that its certificate lists"
	case connecting && (strings.HasPrefix(state, "3D") || strings.HasPrefix(state, "42")):
		return "check the database name in the URL, and the user's rights"
	case strings.HasPrefix(state, "42"), strings.HasPrefix(state, "22"), strings.HasPrefix(state, "3D"):
		return "check the table or query, start.from, and the user's rights"
	}
	return "check the URL, and that the server is running"
}
