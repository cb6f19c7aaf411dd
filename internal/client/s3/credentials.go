package s3

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// source is a way to get keys. The zero value means that it is not configured.
type source struct {
	name     string // for logs and errors
	provider credentials.Provider
}

// finder looks whether one source is configured, without opening a connection.
type finder func() (source, error)

// ErrNoCredentials is the error of Configure when no keys are configured at all.
var ErrNoCredentials = errors.New("no S3 credentials found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"fs.s3a.access.key and fs.s3a.secret.key, or AWS_PROFILE; for an EC2 instance role, " +
	"set fs.s3a.aws.credentials.provider to IAMInstanceCredentialsProvider")

// credentials returns the first source that is configured. A source that fails later is
// never replaced by another, and a metadata service is only asked if it was named.
func (s *settings) credentials() (source, error) {
	if s.user != nil {
		secret, _ := s.user.Password()
		return staticKeys("the URL", s.user.Username(), secret, "")
	}
	return s.fromProviders("aws.credentials.provider")
}

// fromProviders follows a setting that lists Hadoop's or the AWS SDK's provider classes.
func (s *settings) fromProviders(setting string) (source, error) {
	key, list := s.find(setting)
	var finders []finder
	for class := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r <= ' ' }) {
		name := class[strings.LastIndexByte(class, '.')+1:]
		more := s.findersOf(name)
		if more == nil || name == "AssumedRoleCredentialProvider" && setting != "aws.credentials.provider" {
			return source{}, fmt.Errorf("%s: provider %q is not supported; docs/pipelines/s3.md lists those that are", key, class)
		}
		finders = append(finders, more...)
	}
	if finders == nil {
		finders = append([]finder{s.hadoopKeys}, s.sdkChain()...)
	}
	for _, find := range finders {
		if found, err := find(); err != nil || found.provider != nil {
			return found, err
		}
	}
	if list != "" {
		return source{}, fmt.Errorf("no S3 credentials found by the providers in %s; configure one of them, or remove the setting", key)
	}
	return source{}, ErrNoCredentials
}

func (s *settings) findersOf(class string) []finder {
	switch class {
	case "SimpleAWSCredentialsProvider", "TemporaryAWSCredentialsProvider", "BasicAWSCredentialsProvider":
		return []finder{s.hadoopKeys}
	case "EnvironmentVariableCredentialsProvider":
		return []finder{environmentKeys}
	case "ProfileCredentialsProvider", "ProfileAWSCredentialsProvider":
		return []finder{s.profile}
	case "WebIdentityTokenCredentialsProvider", "WebIdentityTokenFileCredentialsProvider":
		return []finder{s.webIdentity}
	case "ContainerCredentialsProvider":
		return []finder{containerRole}
	case "InstanceProfileCredentialsProvider", "SharedInstanceProfileCredentialsProvider":
		return []finder{instanceRole}
	case "IAMInstanceCredentialsProvider", "EC2ContainerCredentialsProviderWrapper":
		return []finder{containerRole, instanceRole}
	case "DefaultAWSCredentialsProviderChain", "DefaultCredentialsProvider":
		return s.sdkChain()
	case "AssumedRoleCredentialProvider":
		return []finder{s.hadoopRole}
	case "AnonymousAWSCredentialsProvider":
		return []finder{func() (source, error) { return source{"anonymous access", &credentials.Static{}}, nil }}
	}
	return nil
}

// sdkChain is the AWS SDK's order, but without its fallback to the instance's role.
func (s *settings) sdkChain() []finder {
	chain := []finder{environmentKeys, s.webIdentity, s.profile, containerRole}
	if os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT") != "" {
		chain = append(chain, instanceRole)
	}
	return chain
}

func staticKeys(name, id, secret, token string) (source, error) {
	switch {
	case id == "" && secret == "":
		return source{}, nil
	case id == "" || secret == "":
		return source{}, fmt.Errorf("S3 credentials from %s are incomplete; set both the access key and the secret key", name)
	}
	return source{name, &credentials.Static{Value: credentials.Value{
		AccessKeyID: id, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4,
	}}}, nil
}

func (s *settings) hadoopKeys() (source, error) {
	name, id := s.find("access.key", "awsAccessKeyId")
	found, err := staticKeys(name, id, s.get("secret.key", "awsSecretAccessKey"), s.get("session.token"))
	for _, old := range []string{"fs.s3n.", "fs.s3."} {
		if err == nil && found.provider == nil {
			id, _ := s.lookup(old + "awsAccessKeyId")
			secret, _ := s.lookup(old + "awsSecretAccessKey")
			found, err = staticKeys(old+"awsAccessKeyId", id, secret, "")
		}
	}
	return found, err
}

func environmentKeys() (source, error) {
	return staticKeys("AWS_ACCESS_KEY_ID", cmp.Or(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_ACCESS_KEY")),
		cmp.Or(os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SECRET_KEY")), os.Getenv("AWS_SESSION_TOKEN"))
}

// profile reads the files again every minute, since tools rotate the keys in them.
func (s *settings) profile() (source, error) {
	found, err := s.profileSource(s.profiles, s.profiles.name, 0)
	if _, static := found.provider.(*credentials.Static); !static {
		return found, err
	}
	return source{found.name, &refreshing{fetch: func(cc *credentials.CredContext) (credentials.Value, error) {
		now, err := s.profiles.reload()
		if err != nil {
			return credentials.Value{}, err
		}
		found, err := s.profileSource(now, now.name, 0)
		if found.provider == nil {
			return credentials.Value{}, cmp.Or(err, fmt.Errorf("AWS profile %q has no keys any more", now.name))
		}
		return found.provider.RetrieveWithCredContext(cc)
	}}}, nil
}

// maxRoleChain bounds source_profile, which may form a loop.
const maxRoleChain = 5

func (s *settings) profileSource(p *profiles, profile string, depth int) (source, error) {
	name, values := fmt.Sprintf("AWS profile %q", profile), p.sections["profile "+profile]
	keys, err := staticKeys(name, values["aws_access_key_id"], values["aws_secret_access_key"], values["aws_session_token"])
	r := role{arn: values["role_arn"], session: values["role_session_name"], externalID: values["external_id"], region: s.region}
	switch parent := values["source_profile"]; {
	case err != nil:
		return source{}, err
	case r.arn == "":
		if keys.provider == nil && values["credential_process"]+values["sso_session"]+values["sso_start_url"] != "" {
			err = fmt.Errorf("%s uses credential_process or SSO, which are not supported; write its keys to the credentials file, which is read again every minute", name)
		}
		return keys, err
	case values["web_identity_token_file"] != "":
		return source{name, r.withWebIdentity(values["web_identity_token_file"])}, nil
	case depth == maxRoleChain:
		return source{}, fmt.Errorf("%s: source_profile leads through more than %d profiles", name, maxRoleChain)
	case parent != "" && parent != profile:
		keys, err = s.profileSource(p, parent, depth+1)
	case parent == "":
		keys = source{}
		if find := map[string]finder{"Environment": environmentKeys, "EcsContainer": containerRole, "Ec2InstanceMetadata": instanceRole}[values["credential_source"]]; find != nil {
			keys, err = find()
		}
	}
	if keys.provider == nil {
		return source{}, cmp.Or(err, fmt.Errorf("%s has a role_arn, but its source_profile or credential_source has no keys", name))
	}
	return source{name, r.assumedWith(keys.provider)}, nil
}

// Signer signs requests to another AWS service with the keys that S3 would get. It is safe for concurrent use.
type Signer struct {
	client          *Client // only fetches keys
	service, region string
}

// NewSigner opens no connection. An empty region is the configured one.
func NewSigner(service, region string, hadoop Properties) (*Signer, error) {
	cfg, err := Configure(&url.URL{Host: "sluice-signer"}, hadoop, 0) // a bucket without settings of its own
	if err != nil {
		return nil, err
	}
	region = cmp.Or(region, cfg.Region)
	if region == "" {
		return nil, errors.New("no AWS region is configured; set AWS_REGION")
	}
	client, err := New(cfg)
	return &Signer{client, service, region}, err
}

// Sign adds the headers of Signature Version 4 to a request that has all its others.
func (s *Signer) Sign(r *http.Request, body []byte) error {
	keys, err := s.client.keys.GetWithContext(s.client.core.CredContext())
	if err != nil {
		return err
	}
	sum := sha256.Sum256(body)
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	// Every service but S3 escapes the escaped path again.
	escaped := r.Clone(r.Context())
	escaped.URL.Path = r.URL.EscapedPath()
	r.Header = signer.SignV4WithServiceType(*escaped, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, s.region, s.service).Header
	return nil
}

// Close closes the idle connections.
func (s *Signer) Close() { s.client.Close() }
