package hdfs

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

// Errors that callers can test for with errors.Is, beside fs.ErrNotExist, fs.ErrExist,
// fs.ErrPermission and fs.ErrInvalid.
var (
	ErrNoNameNode   = errors.New("no NameNode is available")
	ErrSafeMode     = errors.New("the NameNode is in safe mode")
	ErrQuota        = errors.New("HDFS quota exceeded")
	ErrNoDataNodes  = errors.New("no DataNode can take a block: they are down or full, counting dfs.blocksize for each open file")
	ErrEncrypted    = errors.New("HDFS encryption zones are not supported over hdfs://; use webhdfs:// or a directory outside the zone")
	ErrErasureCoded = errors.New("erasure-coded files cannot be read over hdfs://; use webhdfs://")

	errLeaseLost = errors.New("the lease on the file was lost")
)

// RemoteError is an exception that a NameNode has thrown.
type RemoteError struct {
	Class   string // without its package
	Message string // one line, without the stack trace
}

func newRemoteError(class, message string) *RemoteError {
	return &RemoteError{Class: servertext.OneLine(class[strings.LastIndexByte(class, '.')+1:]), Message: servertext.OneLine(message)}
}

func (e *RemoteError) Error() string {
	if strings.HasPrefix(e.Message, "SIMPLE authentication is not enabled") {
		return "the NameNode requires Kerberos; set hdfs.kerberosPrincipal and hdfs.kerberosKeytab, and put the cluster's XML files into HADOOP_CONF_DIR"
	}
	switch cause := e.Unwrap(); cause {
	case nil, fs.ErrNotExist, fs.ErrExist, fs.ErrPermission, fs.ErrInvalid:
		return e.Message + " (" + e.Class + ")"
	case ErrEncrypted:
		return cause.Error()
	default:
		return cause.Error() + ": " + e.Message
	}
}

// Unwrap returns the cause that the exception stands for, or nil.
func (e *RemoteError) Unwrap() error {
	switch e.Class {
	case "FileNotFoundException":
		return fs.ErrNotExist
	case "FileAlreadyExistsException", "AlreadyBeingCreatedException", "RecoveryInProgressException":
		return fs.ErrExist
	case "AccessControlException", "AuthorizationException":
		return fs.ErrPermission
	case "InvalidPathException", "ParentNotDirectoryException":
		return fs.ErrInvalid
	case "SafeModeException":
		return ErrSafeMode
	case "NSQuotaExceededException", "DSQuotaExceededException", "QuotaByStorageTypeExceededException",
		"FSLimitException$MaxDirectoryItemsExceededException":
		return ErrQuota
	case "UnknownCryptoProtocolVersionException":
		return ErrEncrypted
	case "LeaseExpiredException":
		if strings.Contains(e.Message, "File does not exist") { // Hadoop 2
			return fs.ErrNotExist
		}
		return errLeaseLost
	case "RetriableException":
		if strings.Contains(e.Message, "safe mode") {
			return ErrSafeMode
		}
	case "IOException":
		if strings.Contains(e.Message, "could only be written to") || strings.Contains(e.Message, "could only be replicated to") {
			return ErrNoDataNodes
		}
	}
	return nil
}

// thrown returns the exception in err, or an empty one.
func thrown(err error) *RemoteError {
	if remote, ok := errors.AsType[*RemoteError](err); ok {
		return remote
	}
	return &RemoteError{}
}

func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}
