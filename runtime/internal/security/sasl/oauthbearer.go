package sasl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security/oauth"
)

// bearer is the mechanism OAUTHBEARER (RFC 7628).
type bearer struct{ validator *oauth.Validator }

// bearerOptions are the JAAS options for the provider's TLS, and those with which a Kafka
// broker logs in to other brokers, which nodes do not.
var bearerOptions = regexp.MustCompile(`^(ssl\..*|unsecuredLogin.*|extension_.*|clientId|clientSecret|scope)$`)

func newOAuthBearer(s setup) (Mechanism, error) {
	options := s.entry.Options
	validator, err := oauth.New(s.props, options, s.log)
	if errors.Is(err, oauth.ErrNoJWKS) {
		return nil, fmt.Errorf("%w. Kafka would then accept unsigned tokens, with which anyone can be any user; sluice does not. Set it to the identity provider's jwks_uri, or to a file: URL", err)
	}
	if err != nil {
		return nil, err
	}
	for name := range options {
		if !bearerOptions.MatchString(name) {
			return nil, errors.New("the JAAS entry has an option that sluice does not know, such as unsecuredValidator* or oauth.*, and it may ask for a check; remove it, and use the sasl.oauthbearer.* configs")
		}
	}
	const stock = "org.apache.kafka.common.security.oauthbearer."
	switch class, key, _ := s.props.LookupMechanism(s.name, "sasl.server.callback.handler.class"); strings.TrimSpace(class) {
	case "", stock + "OAuthBearerValidatorCallbackHandler", stock + "secured.OAuthBearerValidatorCallbackHandler":
		return bearer{validator}, nil
	default:
		return nil, fmt.Errorf("%s: want %sOAuthBearerValidatorCallbackHandler, or no value", key, stock)
	}
}

func (bearer) Name() string { return "OAUTHBEARER" }

func (b bearer) Start() Exchange { return &bearerExchange{validator: b.validator} }

type bearerExchange struct {
	validator *oauth.Validator
	identity  Identity
	used      bool
	refusal   error // why the token is invalid, while the client has not acknowledged that
}

// invalidToken is all that a client learns about its token.
const invalidToken = `{"status":"invalid_token"}`

func (e *bearerExchange) Step(ctx context.Context, message []byte) ([]byte, bool, error) {
	if e.used {
		return nil, false, cmp.Or(e.refusal, errors.New("the exchange has ended"))
	}
	e.used = true
	authzid, text, err := parseBearerMessage(string(message))
	if err != nil {
		return nil, false, err
	}
	token, err := e.validator.Validate(ctx, text)
	e.identity = Identity{Principal: token.Principal, Expires: token.Expires}
	if err != nil {
		// The client gets a challenge, and the failure only after its answer (section 3.2.3).
		e.refusal = err
		return []byte(invalidToken), false, nil
	}
	if authzid != "" && authzid != token.Principal.Name() {
		return nil, false, fmt.Errorf("the client asked to act as %.64q, which is not the token's subject", authzid)
	}
	return nil, true, nil
}

func (e *bearerExchange) Identity() Identity { return e.identity }

// Refusal is why an exchange must fail although its last Step gave no error, or nil. Many
// clients close the connection instead of acknowledging OAUTHBEARER's error challenge.
func Refusal(e Exchange) error {
	if b, ok := e.(*bearerExchange); ok {
		return b.refusal
	}
	return nil
}

const maxExtensions = 64

var (
	bearerHeader = regexp.MustCompile(`^[ny],(?:a=((?:[^=,\x00]|=2C|=3D)+))?,$`)
	bearerPair   = regexp.MustCompile(`^[A-Za-z]+=[\x21-\x7e \t\r\n]*$`)
)

// parseBearerMessage reads the client's first message (RFC 7628, section 3.1). Extensions
// must be well-formed and are then ignored, as by Kafka's own validator.
func parseBearerMessage(message string) (authzid, token string, err error) {
	body, terminated := strings.CutSuffix(message, "\x01\x01")
	fields := strings.SplitN(body, "\x01", maxExtensions+3)
	header := bearerHeader.FindStringSubmatch(fields[0])
	if !terminated || header == nil {
		return "", "", errors.New("malformed OAUTHBEARER message")
	}
	if len(fields) > maxExtensions+2 {
		return "", "", fmt.Errorf("more than %d SASL extensions", maxExtensions)
	}
	for _, pair := range fields[1:] {
		value, isAuth := strings.CutPrefix(pair, "auth=")
		if !isAuth {
			if !bearerPair.MatchString(pair) {
				return "", "", errors.New("malformed SASL extension")
			}
			continue
		}
		if token != "" {
			return "", "", errors.New("the OAUTHBEARER message has two tokens")
		}
		scheme, rest, _ := strings.Cut(value, " ")
		if token = strings.TrimLeft(rest, " "); !strings.EqualFold(scheme, "Bearer") || token == "" {
			return "", "", errNoBearerToken
		}
	}
	if token == "" {
		return "", "", errNoBearerToken
	}
	return unescapeName.Replace(header[1]), token, nil
}

var errNoBearerToken = errors.New("the OAUTHBEARER message has no bearer token")
