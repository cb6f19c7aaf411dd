package hbase

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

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
