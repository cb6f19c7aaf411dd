package s3

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// role is an IAM role whose temporary keys come from STS.
type role struct {
	arn, session, externalID string
	policy                   string // JSON that narrows the role's permissions
	region                   string
	endpoint                 string // of STS; "" for the variables' or the region's
}

func (r role) stsEndpoint() string {
	endpoint := cmp.Or(r.endpoint, os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"))
	switch {
	case strings.Contains(endpoint, "://"):
		return endpoint
	case endpoint != "":
		return "https://" + endpoint
	case strings.HasPrefix(r.region, "cn-"):
		return "https://sts." + r.region + ".amazonaws.com.cn"
	}
	return "https://sts." + cmp.Or(r.region, "us-east-1") + ".amazonaws.com"
}

func (r role) withWebIdentity(tokenFile string) credentials.Provider {
	return &credentials.STSWebIdentity{STSEndpoint: r.stsEndpoint(), RoleARN: r.arn,
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			token, err := os.ReadFile(tokenFile)
			return &credentials.WebIdentityToken{Token: strings.TrimSpace(string(textfile.Clean(token)))}, err
		}}
}

func (r role) assumedWith(parent credentials.Provider) credentials.Provider {
	endpoint := r.stsEndpoint()
	return &refreshing{fetch: func(cc *credentials.CredContext) (credentials.Value, error) {
		keys, err := parent.RetrieveWithCredContext(cc)
		if err != nil {
			return credentials.Value{}, err
		}
		return (&credentials.STSAssumeRole{STSEndpoint: endpoint, Options: credentials.STSAssumeRoleOptions{
			AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken, Location: cmp.Or(r.region, "us-east-1"),
			RoleARN: r.arn, RoleSessionName: cmp.Or(r.session, "sluice"), ExternalID: r.externalID, Policy: r.policy,
		}}).RetrieveWithCredContext(cc)
	}}
}

func (s *settings) hadoopRole() (source, error) {
	r := role{
		arn: s.get("assumed.role.arn"), session: s.get("assumed.role.session.name"), externalID: s.get("assumed.role.external.id"),
		policy:   s.get("assumed.role.policy"),
		endpoint: s.get("assumed.role.sts.endpoint"), region: cmp.Or(s.get("assumed.role.sts.endpoint.region"), s.region),
	}
	if r.arn == "" {
		return source{}, errors.New("AssumedRoleCredentialProvider needs fs.s3a.assumed.role.arn")
	}
	parent, err := s.fromProviders("assumed.role.credentials.provider")
	if err != nil {
		return source{}, err
	}
	return source{"fs.s3a.assumed.role.arn", r.assumedWith(parent.provider)}, nil
}

func (s *settings) webIdentity() (source, error) {
	tokenFile := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	if tokenFile == "" {
		return source{}, nil
	}
	return source{"AWS_WEB_IDENTITY_TOKEN_FILE", role{arn: os.Getenv("AWS_ROLE_ARN"), region: s.region}.withWebIdentity(tokenFile)}, nil
}

func containerVariable() string {
	for _, name := range []string{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// errMixedRoles exists because credentials.IAM picks its service by the variables that
// are set, and would use another identity than the one that was named.
var errMixedRoles = errors.New("fs.s3a.aws.credentials.provider or the AWS profile names another kind of role than " +
	"AWS_WEB_IDENTITY_TOKEN_FILE or AWS_CONTAINER_CREDENTIALS_*_URI; remove one of them")

func containerRole() (source, error) {
	switch {
	case containerVariable() == "":
		return source{}, nil
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return source{}, errMixedRoles
	}
	return source{containerVariable(), &credentials.IAM{}}, nil
}

func instanceRole() (source, error) {
	switch {
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return source{}, nil
	case containerVariable()+os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return source{}, errMixedRoles
	}
	return source{"the EC2 instance role", &credentials.IAM{Endpoint: strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")}}, nil
}

// rereadInterval is how long keys without an expiry are used before they are read again.
const rereadInterval = time.Minute

// refreshing is a provider that fetches keys again before they expire.
type refreshing struct {
	credentials.Expiry
	fetch func(*credentials.CredContext) (credentials.Value, error)
}

func (r *refreshing) Retrieve() (credentials.Value, error) { return r.RetrieveWithCredContext(nil) }

func (r *refreshing) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := r.fetch(cc)
	switch {
	case err != nil:
	case keys.Expiration.IsZero():
		r.SetExpiration(time.Now().Add(rereadInterval), 0)
	default:
		r.SetExpiration(keys.Expiration, credentials.DefaultExpiryWindow)
	}
	return keys, err
}
