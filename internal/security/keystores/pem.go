package keystores

import (
	"crypto/tls"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"strings"
)

var errKeyCipher = errors.New("the key's password is wrong, or its cipher is not supported; " +
	"to convert it: openssl pkcs8 -topk8 -v2 aes-256-cbc -in KEY -out NEW")

// parsePEMKeystore takes the first private key in text, and all certificates.
func parsePEMKeystore(text []byte, password string) (tls.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			key, err := decryptPKCS8(block.Bytes, password)
			if err != nil {
				return tls.Certificate{}, err
			}
			return pair(key, pemCertificates(text))
		case block.Headers["DEK-Info"] != "": // OpenSSL's format before PKCS #8
			return tls.Certificate{}, errKeyCipher
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			return pair(block.Bytes, pemCertificates(text))
		}
	}
	return tls.Certificate{}, errors.New("holds no private key")
}

func pemCertificates(text []byte) (certificates [][]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, block.Bytes)
		}
	}
	return certificates
}

func decryptPKCS8(der []byte, password string) ([]byte, error) {
	if password == "" {
		return nil, errors.New("the key is encrypted, and no password is set")
	}
	var sealed encryptedKey
	if _, err := asn1.Unmarshal(der, &sealed); err != nil {
		return nil, errKeystore
	}
	key, err := decrypt(sealed.Algorithm, sealed.Data, password)
	if err == nil {
		_, err = asn1.Unmarshal(key, new(pkcs8Key)) // a wrong password may yield valid padding
	}
	if err != nil {
		return nil, errKeyCipher
	}
	return key, nil
}
