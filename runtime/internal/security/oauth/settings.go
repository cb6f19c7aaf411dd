package oauth

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/oauthprops"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

const prefix = "sasl.oauthbearer."

// ErrNoJWKS means that the configs name no JWKS, without which no token can be checked.
var ErrNoJWKS = errors.New(prefix + "jwks.endpoint.url is not set")

// New reads the sasl.oauthbearer.* configs. options are those of the JAAS entry, for the
// provider's truststore, and may be nil. A JWKS file is read now; a URL is not contacted
// before the first token, so a node starts while its provider is down.
func New(props security.Props, options map[string]string, log *slog.Logger) (*Validator, error) {
	s := settings{props: props}
	url, urlName := s.lookup("jwks.endpoint.url")
	if url == "" {
		return nil, ErrNoJWKS
	}
	endpoint, err := oauthprops.NewEndpoint(url, options)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", urlName, err)
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	v := &Validator{
		keys: &keySet{
			fetch: endpoint.Get, log: log.With("url", endpoint.String()),
			refresh:    period.OAuthKeys.Of(s.duration("jwks.endpoint.refresh.ms", time.Millisecond, period.OAuthKeys.Default, time.Second)),
			minBackoff: s.duration("jwks.endpoint.retry.backoff.ms", time.Millisecond, 100*time.Millisecond, time.Millisecond),
			maxBackoff: s.duration("jwks.endpoint.retry.backoff.max.ms", time.Millisecond, 10*time.Second, 100*time.Millisecond),
		},
		audiences:    s.audiences(),
		issuer:       s.expected("issuer"),
		skew:         s.duration("clock.skew.seconds", time.Second, 30*time.Second, 0),
		subjectClaim: cmp.Or(s.get("sub.claim.name"), "sub"),
		scopeClaim:   cmp.Or(s.get("scope.claim.name"), "scope"),
	}
	const stock = "org.apache.kafka.common.security.oauthbearer."
	if class, name := s.lookup("jwt.validator.class"); class != "" && class != stock+"DefaultJwtValidator" && class != stock+"BrokerJwtValidator" {
		s.fail("%s: sluice runs no Java classes; remove it, and tokens are checked as by Kafka's BrokerJwtValidator", name)
	}
	if s.err != nil {
		return nil, s.err
	}
	if endpoint.IsFile() {
		if err := v.keys.load(); err != nil {
			return nil, fmt.Errorf("%s: %w", urlName, err)
		}
		if len(v.keys.keys) == 0 {
			return nil, fmt.Errorf("%s: %s has no public signing key: want RSA of %d to %d bits, EC or Ed25519; skipped: %.500s",
				urlName, endpoint, minRSABits, maxRSABits, cmp.Or(strings.Join(v.keys.skipped, "; "), "none"))
		}
	}
	return v, nil
}

// settings reads configs by their names after prefix, and keeps the first error.
type settings struct {
	props security.Props
	err   error
}

func (s *settings) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
	}
}

func (s *settings) lookup(key string) (value, name string) {
	value, name, _ = s.props.LookupMechanism("OAUTHBEARER", prefix+key)
	return strings.TrimSpace(value), name
}

func (s *settings) get(key string) string {
	value, _ := s.lookup(key)
	return value
}

func (s *settings) duration(key string, unit, fallback, least time.Duration) time.Duration {
	value, name := s.lookup(key)
	if value == "" {
		return fallback
	}
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil || time.Duration(n)*unit < least {
		s.fail("%s: %.40q: want a whole number from %d to 4294967295", name, value, least/unit)
	}
	return time.Duration(n) * unit
}

// expected returns expected.CLAIM, which Kafka requires unless allow.unverified.CLAIM is true.
func (s *settings) expected(claim string) string {
	value := s.get("expected." + claim)
	if value == "" && !strings.EqualFold(s.get("allow.unverified."+claim), "true") {
		s.fail("%[1]sexpected.%[2]s is not set, so tokens of any %[2]s would be accepted; set it, or %[1]sallow.unverified.%[2]s=true", prefix, claim)
	}
	return value
}

func (s *settings) audiences() (audiences []string) {
	list := s.expected("audience")
	if list == "" {
		return nil
	}
	for audience := range strings.SplitSeq(list, ",") {
		if audience = strings.TrimSpace(audience); audience == "" {
			s.fail("%sexpected.audience has an empty element", prefix)
		}
		audiences = append(audiences, audience)
	}
	return audiences
}
