package gssapi

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAClientGetsANewTicketAfterTheServicesKeyHasChanged(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	t.Setenv("KRB5_CONFIG", kdc.Values["krb5conf"])
	server, err := NewServer(Login{Principal: "hdfs/localhost", Keytab: kdc.Keytab("hdfs")})
	if err != nil {
		t.Fatal(err)
	}
	client, err := ClientFor(Login{Principal: "flume", Keytab: kdc.Keytab("flume")})
	if err != nil {
		t.Fatal(err)
	}
	login := func() error {
		accepting := server.Start()
		opening, token, err := client.Start(t.Context(), "hdfs/_HOST", "localhost")
		for done := false; err == nil && !done; {
			if token, done, err = accepting.Step(token); err == nil && !done {
				token, _, err = opening.Step(token)
			}
		}
		return err
	}
	if err := login(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(kdc.Keytab("hdfs")); err != nil {
		t.Fatal(err)
	}
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("hdfs"), "hdfs/localhost")
	if err := login(); err == nil || !strings.Contains(err.Error(), "key version 1") {
		t.Fatalf("with the old ticket: %v", err)
	}
	<-time.After(rejectedAfter + 10*time.Millisecond)
	if err := login(); err != nil {
		t.Errorf("the old ticket is still used: %v", err)
	}
}
