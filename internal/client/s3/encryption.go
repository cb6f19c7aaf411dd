package s3

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// encryption reads the server-side encryption. An algorithm that is not supported is an
// error, so that nothing is stored less protected than configured.
func (s *settings) encryption() encrypt.ServerSide {
	key := s.get("encryption.key", "server-side-encryption.key", "server-side-encryption-key")
	older, _ := s.lookup("fs.s3n.server-side-encryption-algorithm")
	switch strings.ToUpper(cmp.Or(s.get("encryption.algorithm", "server-side-encryption-algorithm"), older)) {
	case "":
		return nil
	case "AES256", "SSE-S3":
		return encrypt.NewSSE()
	case "SSE-KMS":
		return s.kms("aws:kms", key)
	case "DSSE-KMS":
		return s.kms("aws:kms:dsse", key)
	case "SSE-C":
		raw, err := base64.StdEncoding.DecodeString(key)
		if err == nil {
			if sse, err := encrypt.NewSSEC(raw); err == nil {
				return sse
			}
		}
		s.fail("encryption.key", "SSE-C needs 32 bytes in base64")
	default:
		s.fail("encryption.algorithm", "must be AES256, SSE-KMS, DSSE-KMS or SSE-C; client-side encryption is not supported")
	}
	return nil
}

// kms encrypts with a KMS key, or the account's default one if keyID is empty.
type kms struct {
	algorithm, keyID string
	context          string // JSON in base64
}

func (s *settings) kms(algorithm, keyID string) kms {
	if store, _ := s.lookup("hadoop.security.credential.provider.path"); store != "" && keyID == "" {
		s.fail("encryption.key", "is not set, and hadoop.security.credential.provider.path is not read; set it, to alias/aws/s3 for the default key")
	}
	k, context := kms{algorithm: algorithm, keyID: keyID}, map[string]string{}
	for pair := range strings.FieldsFuncSeq(s.get("encryption.context"), func(r rune) bool { return r == ',' || r == '\n' }) {
		name, value, _ := strings.Cut(pair, "=")
		if name, value = strings.TrimSpace(name), strings.TrimSpace(value); name != "" && value != "" {
			context[name] = value
		} else if name+value != "" {
			s.fail("encryption.context", "must be NAME=VALUE pairs, separated by commas")
		}
	}
	if len(context) > 0 {
		text, _ := json.Marshal(context) // strings only
		k.context = base64.StdEncoding.EncodeToString(text)
	}
	return k
}

func (kms) Type() encrypt.Type { return encrypt.KMS }

func (k kms) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, k.algorithm)
	if k.keyID != "" {
		h.Set(encrypt.SseKmsKeyID, k.keyID)
	}
	if k.context != "" {
		h.Set(encrypt.SseEncryptionContext, k.context)
	}
}

// customerKey is the encryption if every request must repeat it, as with SSE-C.
func (c Config) customerKey() encrypt.ServerSide {
	if c.encryption != nil && c.encryption.Type() == encrypt.SSEC {
		return c.encryption
	}
	return nil
}
