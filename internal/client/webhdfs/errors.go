package webhdfs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

// ErrLeaseHeld matches the errors for a file that has a writer or is being recovered.
var ErrLeaseHeld = errors.New("the file's lease is held")

// RemoteError is a server's refusal. It matches fs.ErrNotExist, fs.ErrExist,
// fs.ErrPermission and ErrLeaseHeld.
type RemoteError struct {
	Status    int    // of HTTP
	Exception string // the Java class without its package; "" if the reply had none
	Message   string
}

var nextSteps = map[string]string{
	"AccessControlException":   "give the user access, or set HADOOP_USER_NAME or hdfs.proxyUser",
	"AuthorizationException":   "allow it in the NameNode's hadoop.proxyuser.* settings",
	"DSQuotaExceededException": "free space or raise the quota with hdfs dfsadmin -setSpaceQuota",
	"NSQuotaExceededException": "remove files or raise the quota with hdfs dfsadmin -setQuota",
	"StandbyException":         "with high availability, put the name service in the path",
}

func (e *RemoteError) Error() string {
	switch {
	case e.Exception != "" && nextSteps[e.Exception] != "":
		return fmt.Sprintf("%s (%s); %s", e.Message, e.Exception, nextSteps[e.Exception])
	case e.Exception != "":
		return fmt.Sprintf("%s (%s)", e.Message, e.Exception)
	case e.Status == http.StatusUnauthorized:
		return "HTTP 401: authentication is required; on a Kerberos cluster check hdfs.kerberosPrincipal and hdfs.kerberosKeytab"
	case e.Status < http.StatusInternalServerError && e.Status != http.StatusForbidden:
		return fmt.Sprintf("HTTP %d without a WebHDFS reply; use the NameNode's HTTP port (9870, or 9871 with swebhdfs://)", e.Status)
	}
	return fmt.Sprintf("HTTP %d %s", e.Status, http.StatusText(e.Status))
}

// Is goes by the exception and not by the status: a proxy's 404 says nothing about a file.
func (e *RemoteError) Is(target error) bool {
	switch e.Exception {
	case "FileNotFoundException":
		return target == fs.ErrNotExist
	case "FileAlreadyExistsException":
		return target == fs.ErrExist
	case "AccessControlException":
		return target == fs.ErrPermission
	case "AlreadyBeingCreatedException", "RecoveryInProgressException":
		return target == ErrLeaseHeld
	}
	return false
}

// standby reports that the NameNode did nothing because it is not active, or not yet.
func (e *RemoteError) standby() bool {
	return e.Exception == "StandbyException" || e.Exception == "ObserverRetryOnActiveException" ||
		e.Exception == "RetriableException" && !strings.Contains(e.Message, "safe mode") ||
		e.Exception == "SecurityException" && strings.Contains(e.Message, "StandbyException")
}

const maxErrorBytes = 64 << 10

// readError consumes a reply that is not a success.
func readError(resp *http.Response) *RemoteError {
	defer func() { _ = resp.Body.Close() }()
	var reply struct {
		RemoteException struct{ Exception, Message string }
	}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxErrorBytes)).Decode(&reply) // it may be a proxy's HTML
	return &RemoteError{resp.StatusCode, servertext.OneLine(reply.RemoteException.Exception), servertext.OneLine(reply.RemoteException.Message)}
}

// notConnected reports that no byte of a request was sent.
func notConnected(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial"
}

func timedOut(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
