package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
)

var errNoConf = errors.New("no krb5.conf")

// krb5Conf answers what a client asks of krb5.conf.
type krb5Conf struct {
	profile
	source string // where it was read, for errors
	named  bool   // the user chose the file
}

// javaProperty returns the last -Dname=value of the variables from which a JVM gets its options.
func javaProperty(getenv func(string) string, name string) string {
	return lastProperty(getenv("JAVA_TOOL_OPTIONS")+" "+getenv("JAVA_OPTS"), name)
}

func lastProperty(options, name string) (value string) {
	for option := range strings.FieldsSeq(options) {
		if v, ok := strings.CutPrefix(strings.Trim(option, `"'`), "-D"+name+"="); ok {
			value = strings.Trim(v, `"'`)
		}
	}
	return value
}

// loadKrb5Conf reads the first of: the file named by Java's property, the list in
// KRB5_CONFIG, that property in KAFKA_OPTS, the JDK's file, and the system's.
func loadKrb5Conf(getenv func(string) string) (krb5Conf, error) {
	conf := krb5Conf{profile: profile{}}
	realm, kdcs := javaProperty(getenv, "java.security.krb5.realm"), javaProperty(getenv, "java.security.krb5.kdc")
	if realm != "" && kdcs != "" {
		conf.source = "java.security.krb5.kdc"
		conf.profile[profileKey("libdefaults", "default_realm")] = []string{realm}
		conf.profile[profileKey("realms", realm, "kdc")] = strings.Split(kdcs, ":")
	}
	paths, merge := []string{"/etc/krb5.conf"}, false
	if path := javaProperty(getenv, "java.security.krb5.conf"); path != "" {
		paths, conf.named = []string{path}, true
	} else if list := getenv("KRB5_CONFIG"); list != "" {
		paths, merge, conf.named = filepath.SplitList(list), true, true
	} else if path := lastProperty(getenv("KAFKA_OPTS"), "java.security.krb5.conf"); path != "" {
		paths, conf.named = []string{path}, true
	} else if home := getenv("JAVA_HOME"); home != "" {
		paths = slices.Insert(paths, 0, home+"/conf/security/krb5.conf", home+"/jre/lib/security/krb5.conf", home+"/lib/security/krb5.conf")
	}
	for _, path := range paths {
		err := conf.load(path, 0)
		if missing := new(*fs.PathError); errors.As(err, missing) && (*missing).Path == path && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return conf, fmt.Errorf("cannot read krb5.conf: %w", err)
		}
		conf.source = cmp.Or(conf.source, path)
		if !merge {
			break
		}
	}
	if conf.source == "" {
		return conf, fmt.Errorf("%w at %s; name yours in KRB5_CONFIG", errNoConf, strings.Join(paths, " or "))
	}
	return conf, nil
}

func (c krb5Conf) defaultRealm() string { return c.first("libdefaults", "default_realm") }

func (c krb5Conf) flag(name string, fallback bool) bool {
	switch strings.ToLower(c.first("libdefaults", name)) {
	case "y", "yes", "true", "t", "1", "on":
		return true
	case "n", "no", "false", "nil", "0", "off":
		return false
	}
	return fallback
}

// duration reads seconds, h:m[:s], or a sum such as "1d 12h".
func (c krb5Conf) duration(name string, fallback time.Duration) time.Duration {
	s := strings.Join(strings.Fields(c.first("libdefaults", name)), "")
	var days uint64
	if before, after, ok := strings.Cut(s, "d"); ok {
		days, _ = strconv.ParseUint(before, 10, 16)
		s = after
	}
	if strings.Contains(s, ":") {
		if strings.Count(s, ":") == 1 {
			s += ":0"
		}
		s = strings.Replace(strings.Replace(s, ":", "h", 1), ":", "m", 1)
	}
	if s == "" || s[len(s)-1] <= '9' {
		s = "0" + s + "s"
	}
	d, err := time.ParseDuration(s)
	if d += time.Duration(days) * 24 * time.Hour; err != nil || d <= 0 {
		return fallback
	}
	return d
}

// realmOfHost looks a host up in [domain_realm], from the full name to the top-level domain.
func (c krb5Conf) realmOfHost(host string) string {
	for name := normalHost(host); name != ""; {
		if realm := c.first("domain_realm", name); realm != "" {
			return realm
		}
		if name[0] == '.' {
			name = name[1:]
		} else if dot := strings.IndexByte(name, '.'); dot >= 0 {
			name = name[dot:]
		} else {
			break
		}
	}
	return ""
}

// enctypes returns the supported encryption types that the relation allows, best first.
func (c krb5Conf) enctypes(name string) ([]int32, error) {
	list := cmp.Or(c.first("libdefaults", name), c.first("libdefaults", "permitted_enctypes"), "DEFAULT")
	var ids []int32
	for word := range strings.FieldsSeq(strings.ToLower(strings.ReplaceAll(list, ",", " "))) {
		for _, id := range enctypesNamed(strings.TrimLeft(word, "+-")) {
			if word[0] == '-' {
				ids = slices.DeleteFunc(ids, func(have int32) bool { return have == id })
			} else if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("%s allows only the encryption types %q; add aes256-cts", c.source, list)
	}
	return ids, nil
}

func enctypesNamed(name string) []int32 {
	aes := []int32{etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128}
	switch name {
	case "default":
		return append(aes, etypeID.DES3_CBC_SHA1_KD, etypeID.RC4_HMAC)
	case "aes":
		return aes
	case "des3", "des3-cbc-sha1", "des3-hmac-sha1":
		return []int32{etypeID.DES3_CBC_SHA1_KD}
	case "rc4":
		return []int32{etypeID.RC4_HMAC}
	}
	if id := etypeID.EtypeSupported(name); id != 0 {
		return []int32{id}
	}
	return nil
}
