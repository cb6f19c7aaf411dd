package s3

import (
	"os"
	"slices"
	"strings"
)

// unsupported are the settings that change where data goes, as whom, or how it is protected,
// and that this client cannot follow. Ignoring one would send data otherwise than configured.
var unsupported = []struct {
	name     string
	harmless []string // values in lower case; of a class, the name without its package
	instead  string
}{
	{"accesspoint.arn", nil, "write the access point's alias as the bucket"},
	{"accesspoint.required", []string{"false"}, "write the access point's alias as the bucket"},
	{"access.grants.enabled", []string{"false"}, "use keys or a role with access of their own"},
	{"requester.pays.enabled", []string{"false"}, "use keys of the bucket's account"},
	{"delegation.token.binding", nil, "use keys or a role"},
	{"aws.credentials.provider.mapping", nil, "name the provider itself"},
	{"security.credential.provider.path", nil, "put the secrets in variables or in the XML"},
	{"signing-algorithm", []string{"awss3v4signertype", "aws4signertype", "aws4unsignedpayloadsignertype"}, "use an S3 store that accepts Signature Version 4"},
	{"http.signer.enabled", []string{"false"}, "use an S3 store that accepts Signature Version 4"},
	{"s3.client.factory.impl", []string{"defaults3clientfactory"}, "set fs.s3a.endpoint and the keys"},
	{"audit.execution.interceptors", nil, "use the S3 store's access log"},
	{"audit.request.handlers", nil, "use the S3 store's access log"},
	{"client.s3.custom.headers", nil, "add the headers in a proxy"},
	{"client.sts.custom.headers", nil, "add the headers in a proxy"},
	{"proxy.domain", nil, "use a proxy with basic authentication, not NTLM"},
	{"proxy.workstation", nil, "use a proxy with basic authentication, not NTLM"},
}

func (s *settings) refuseUnsupported(c *Config) {
	for _, u := range unsupported {
		value := strings.ToLower(s.get(u.name))
		if value != "" && !slices.Contains(u.harmless, value[strings.LastIndexByte(value, '.')+1:]) {
			s.fail(u.name, "is not supported; remove it, and "+u.instead)
		}
	}
	fips := s.bool("endpoint.fips", strings.EqualFold(os.Getenv("AWS_USE_FIPS_ENDPOINT"), "true"))
	if fips && c.Endpoint != nil && !strings.Contains(c.Endpoint.Host, "-fips") {
		s.fail("endpoint.fips", "this or AWS_USE_FIPS_ENDPOINT asks for a FIPS endpoint; set fs.s3a.endpoint to s3-fips.REGION.amazonaws.com")
	}
	if !s.bool("cross.region.access.enabled", true) && c.Region == "" {
		s.fail("cross.region.access.enabled", "needs fs.s3a.endpoint.region or AWS_REGION; without one the bucket's region is used")
	}
}
