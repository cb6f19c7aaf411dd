package s3

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// encryption reads the server-side encryption. An algorithm that is not supported is an
// error, so that nothing is stored less protected than configured.
func (s *settings) encryption() encrypt.ServerSide {
	key := s.get("encryption.key", "server-side-encryption.key")
	switch strings.ToUpper(s.get("encryption.algorithm", "server-side-encryption-algorithm")) {
	case "":
		return nil
	case "AES256", "SSE-S3":
		return encrypt.NewSSE()
	case "SSE-KMS":
		return kms{"aws:kms", key}
	case "DSSE-KMS":
		return kms{"aws:kms:dsse", key}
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
type kms struct{ algorithm, keyID string }

func (kms) Type() encrypt.Type { return encrypt.KMS }

func (k kms) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, k.algorithm)
	if k.keyID != "" {
		h.Set(encrypt.SseKmsKeyID, k.keyID)
	}
}

// customerKey is the encryption if every request must repeat it, as with SSE-C.
func (c Config) customerKey() encrypt.ServerSide {
	if c.encryption != nil && c.encryption.Type() == encrypt.SSEC {
		return c.encryption
	}
	return nil
}
