package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
)

// ErrNoUpload matches the error for a multipart upload that was completed or aborted.
var ErrNoUpload = errors.New("no such multipart upload")

// Error is a failed request. It matches fs.ErrNotExist for a missing object (not for a
// missing bucket), fs.ErrExist for a taken key, fs.ErrPermission, and ErrNoUpload.
type Error struct {
	Status int    // of the HTTP response; 0 if there was none
	Code   string // S3's, such as NoSuchBucket
	text   string
	cause  error
}

func (e *Error) Error() string { return e.text }
func (e *Error) Unwrap() error { return e.cause }

// Is implements errors.Is.
func (e *Error) Is(target error) bool {
	switch target {
	case fs.ErrNotExist:
		return e.Code == "NoSuchKey"
	case fs.ErrExist:
		return e.Status == http.StatusPreconditionFailed || e.Code == "PreconditionFailed"
	case fs.ErrPermission:
		return e.Code == "AccessDenied"
	case ErrNoUpload:
		return e.Code == "NoSuchUpload"
	}
	return false
}

func hasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// MustStartOver says that err rules out completing a multipart upload, however often that
// is tried. AWS asks for a new upload also after a conflict with another write.
func MustStartOver(err error) bool {
	return hasCode(err, "NoSuchUpload", "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "ConditionalRequestConflict", "Conflict")
}

// MayRefuseKey says that err may be due to the key: a name that the store does not take, or
// a policy for its prefix. Only another key that works shows that it is.
func MayRefuseKey(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return false
	}
	switch e.Code {
	case "AccessDenied", "Forbidden", "InvalidArgument", "InvalidURI", "BadRequest", "400 Bad Request",
		"KeyTooLong", "KeyTooLongError", "InvalidObjectName", "InvalidKey", "InvalidName",
		"XMinioInvalidObjectName", "XMinioInvalidResourceName", "XMinioParentIsObject", "XMinioObjectExistsAsDirectory",
		"ExistingObjectIsFile", "ExistingObjectIsDirectory":
		return true
	}
	return e.Status == http.StatusRequestURITooLong
}

// maxMessage bounds what is repeated of a server's message.
const maxMessage = 200

// wrap says which request failed, why, and what to do. op is named after its IAM action.
func (c *Client) wrap(op, key string, err error) error {
	if err == nil {
		return nil
	}
	e := &Error{}
	var cause, advice string
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		e.Status, e.Code = response.StatusCode, response.Code
		cause = fmt.Sprintf("%s (HTTP %d): %s", printable(response.Code), response.StatusCode, printable(response.Message))
		advice = c.adviceFor(response)
		if e.Code == "ExpiredToken" || e.Code == "TokenRefreshRequired" || e.Code == "InvalidToken" {
			c.keys.Expire() // the next request fetches new ones
		}
	} else {
		if request := (*url.Error)(nil); errors.As(err, &request) && request.Err != nil {
			err = request.Err
		}
		cause, advice = printable(err.Error()), "check that the S3 store is up, and fs.s3a.endpoint or AWS_ENDPOINT_URL"
		var certificate *tls.CertificateVerificationError
		switch {
		case errors.As(err, &certificate):
			advice = "name the S3 store's CA certificate in AWS_CA_BUNDLE"
		case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
			cause, advice = "timeout: no response within "+c.Timeout.String(), "check the S3 store and the network, or raise hdfs.callTimeout"
		case errors.As(err, new(credentialsError)):
			advice = "check that source of keys"
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) { // of a local file, not of the object
			e.cause = err
		}
	}
	e.text = fmt.Sprintf("%s s3://%s/%s at %s: %s", op, c.Bucket, printable(key), c.Endpoint.Host, cause)
	if advice != "" {
		e.text = strings.TrimSuffix(e.text, ".") + "; " + advice
	}
	return e
}

func (c *Client) adviceFor(r minio.ErrorResponse) string {
	switch r.Code {
	case "NoSuchBucket":
		return "create the bucket, or correct its name"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken", "TokenRefreshRequired":
		return "check the credentials from " + c.CredentialSource
	case "AccessDenied":
		return "check the credentials from " + c.CredentialSource + " and their permissions (docs/pipelines/s3.md)"
	case "RequestTimeTooSkewed":
		return "correct this machine's clock"
	case "EntityTooLarge":
		return "lower fs.s3a.multipart.size"
	case "PermanentRedirect", "TemporaryRedirect", "AuthorizationHeaderMalformed", "InvalidRegion", "IllegalLocationConstraintException":
		return "set fs.s3a.endpoint.region or AWS_REGION to the bucket's region " + printable(r.Region)
	case "QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded", "InsufficientCapacity":
		return "free space in the S3 store, or raise the quota"
	}
	switch {
	case r.StatusCode == http.StatusInsufficientStorage:
		return "free space in the S3 store, or raise the quota"
	case r.StatusCode == http.StatusNotImplemented:
		return "check that the S3 store supports the encryption, ACL and storage class in fs.s3a.*"
	case r.StatusCode >= 500:
		return "check the S3 store's health and load"
	}
	return ""
}

// printable shortens text from outside, and escapes it for a terminal.
func printable(text string) string {
	if len(text) > maxMessage {
		text = text[:maxMessage] + "…"
	}
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}
