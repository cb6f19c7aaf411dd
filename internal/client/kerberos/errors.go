package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
)

// ErrUnknownService matches the error for a service principal that the KDC does not know.
var ErrUnknownService = errors.New("the KDC does not know this service principal")

var errWrongKey = errors.New("the keytab's key is wrong or out of date; export the keytab again")

// errKeyRejected matches the refusals of a login that count towards a lockout.
var errKeyRejected = errors.New("the KDC has rejected the key")

// errRejectedTwice marks a login that has cost two failures, if the KDCs share their database.
var errRejectedTwice = errors.New("the primary KDC rejects it too")

var errOtherServer = errors.New("the KDC's reply is for another service")

// unreachableError says that no KDC has answered. It does not wrap the cause: callers would
// take a network error for one of their own connection.
type unreachableError struct{ realm, why string }

func (e *unreachableError) Error() string {
	return fmt.Sprintf("no KDC of realm %s is reachable: %s; check the realm's kdc lines in krb5.conf, and that a KDC is running", e.realm, e.why)
}

// Unreachable reports whether err says that no KDC has answered, which may pass by itself.
func Unreachable(err error) bool {
	_, ok := errors.AsType[*unreachableError](err)
	return ok
}

// refused reports whether err is a KRB-ERROR.
func refused(err error) bool {
	_, ok := errors.AsType[*kdcError](err)
	return ok
}

// hasCode reports whether err is a KRB-ERROR with one of codes.
func hasCode(err error, codes ...int32) bool {
	refusal, ok := errors.AsType[*kdcError](err)
	return ok && slices.Contains(codes, refusal.ErrorCode)
}

// kdcError is a KRB-ERROR message, from a KDC or from a service.
type kdcError struct{ messages.KRBError }

func (e *kdcError) Is(target error) bool {
	return target == ErrUnknownService && e.ErrorCode == errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN ||
		target == errKeyRejected && (e.ErrorCode == errorcode.KDC_ERR_PREAUTH_FAILED || e.ErrorCode == errorcode.KRB_AP_ERR_BAD_INTEGRITY)
}

// rejectsTicket reports that the ticket-granting ticket is revoked, or that the KDC no
// longer has the key for it.
func (e *kdcError) rejectsTicket() bool {
	switch e.ErrorCode {
	case errorcode.KDC_ERR_TGT_REVOKED, errorcode.KRB_AP_ERR_BAD_INTEGRITY, errorcode.KRB_AP_ERR_TKT_EXPIRED,
		errorcode.KRB_AP_ERR_MODIFIED, errorcode.KRB_AP_ERR_BADKEYVER, errorcode.KRB_AP_ERR_NOKEY, errorcode.KRB_ERR_GENERIC:
		return true
	}
	return false
}

// Error gives the cause and the next step, then the protocol's name for the error.
func (e *kdcError) Error() string {
	var text string
	switch e.ErrorCode {
	case errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN:
		text = "the KDC does not know this principal; check its spelling and realm"
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN:
		text = ErrUnknownService.Error() + "; check the server's host name and [domain_realm] in krb5.conf"
	case errorcode.KDC_ERR_PREAUTH_FAILED:
		text = errWrongKey.Error()
	case errorcode.KDC_ERR_CLIENT_REVOKED:
		text = "the principal is disabled or locked out; ask the KDC's administrator"
	case errorcode.KDC_ERR_NAME_EXP, errorcode.KDC_ERR_KEY_EXPIRED:
		text = "the principal or its password has expired; ask the KDC's administrator"
	case errorcode.KDC_ERR_ETYPE_NOSUPP:
		text = "the KDC, the keytab and krb5.conf have no encryption type in common; compare them with klist -ke"
	case errorcode.KRB_AP_ERR_TKT_EXPIRED:
		text = "the ticket has expired"
	case errorcode.KRB_AP_ERR_SKEW, errorcode.KRB_AP_ERR_TKT_NYV, errorcode.KDC_ERR_NEVER_VALID:
		text = skewText(e.STime)
	default:
		if e.EText != "" {
			return fmt.Sprintf("%s: %q", errorcode.Lookup(e.ErrorCode), e.EText)
		}
		return errorcode.Lookup(e.ErrorCode)
	}
	// Lookup gives "(number) NAME description".
	return fmt.Sprintf("%s (%s)", text, strings.Fields(errorcode.Lookup(e.ErrorCode))[1])
}

func skewText(server time.Time) string {
	return fmt.Sprintf("clock skew is too great: the server's clock says %s; synchronize the clocks (NTP)", server.UTC().Format(time.RFC3339))
}
