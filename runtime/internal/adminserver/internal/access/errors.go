package access

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

// explain words the failure of what, for which the caller needs an ACL for operation on the
// cluster. message is the broker's, if it sent one.
func explain(what string, err error, message, operation string) error {
	code, isKafka := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil:
		return nil
	case !isKafka:
		return fmt.Errorf("%s: %w", what, err)
	case code == kerr.ClusterAuthorizationFailed:
		return localclient.Reword(err, "%s: you need an ACL that allows %s on the cluster, or to be a super user; a role in the admin API is not enough", what, operation)
	case code == kerr.PolicyViolation:
		err = kerr.ClusterAuthorizationFailed // a matter of who asks, so 403
	}
	return localclient.Reword(err, "%s: %s", what, cmp.Or(message, code.Description))
}

// explainCode is explain for the error fields of a response.
func explainCode(what string, code int16, message *string, operation string) error {
	return explain(what, kerr.ErrorForCode(code), nullable.OrEmpty(message), operation)
}
