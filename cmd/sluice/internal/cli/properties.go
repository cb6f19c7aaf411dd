package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// WithProperties gives cmd Java's -Dkey=value.
func WithProperties(cmd *cobra.Command, to *[]string) {
	cmd.Flags().StringArrayVarP(to, "define", "D", nil, "Java system property as key=value, for ${sys:key}, flume.monitoring.*, javax.net.ssl.* and java.security.auth.login.config")
}

// ParseProperties reads key=value pairs; a key alone is true to Java's form,
// which gives it an empty value.
func ParseProperties(pairs []string) (map[string]string, error) {
	m := map[string]string{}
	for _, p := range pairs {
		k, v, _ := strings.Cut(p, "=")
		if k == "" {
			return nil, &UsageError{fmt.Errorf("-D%s: want -Dkey=value", p)}
		}
		m[k] = v
	}
	return m, nil
}

// ExportKrb5Conf passes -Djava.security.krb5.conf to the Kerberos client, which reads the environment.
func ExportKrb5Conf(properties map[string]string) error {
	if path := properties["java.security.krb5.conf"]; path != "" {
		return os.Setenv("KRB5_CONFIG", path)
	}
	return nil
}

// WithCompat gives cmd the flag --compat, whose only value is flume.
func WithCompat(cmd *cobra.Command, to *bool) {
	compat := cmd.Flags().String("compat", "", "set to flume to reproduce Flume's known bugs")
	checkFirst(cmd, func() error {
		if *compat != "" && *compat != "flume" {
			return &UsageError{fmt.Errorf("--compat %s: the only value is flume", *compat)}
		}
		*to = *compat == "flume"
		return nil
	})
}
