// Package gssapi keeps released names working; the code is in internal/security/gssapi.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package gssapi

import "github.com/sluicehq/sluice/internal/security/gssapi"

type (
	Client         = gssapi.Client
	ClientExchange = gssapi.ClientExchange
	Login          = gssapi.Login
	Server         = gssapi.Server
	ServerExchange = gssapi.ServerExchange
)

const LoginModule = gssapi.LoginModule

func ClientFor(login Login) (*Client, error) { return gssapi.ClientFor(login) }

func FromJAAS(options map[string]string, serviceName string) (login Login, service string, err error) {
	return gssapi.FromJAAS(options, serviceName)
}

func NewServer(login Login) (*Server, error) { return gssapi.NewServer(login) }
