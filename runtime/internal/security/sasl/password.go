package sasl

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
)

// Password is the stored credential that a client has logged in with. It is safe for concurrent use.
type Password struct {
	image  func() *controller.Image
	user   string
	proven atomic.Pointer[storedVerifier] // never nil
}

type storedVerifier struct{ mechanism, text string }

// passwordIn returns the credential that image has. Pass the image that the client was checked
// against: a later one may have a password that the client does not know.
func (u *Users) passwordIn(image *controller.Image, kind SCRAM, user string) *Password {
	p := &Password{image: u.image, user: user}
	p.proven.Store(&storedVerifier{kind.Name, image.Users().StoredCredential(user, kind.Name)})
	return p
}

// Withdrawn reports whether the credential was deleted or replaced. It does not allocate. p may be nil.
func (p *Password) Withdrawn() bool {
	if p == nil {
		return false
	}
	image, proven := p.image(), p.proven.Load()
	return image != nil && image.Users().StoredCredential(p.user, proven.mechanism) != proven.text // without metadata nothing is served
}

// Adopt moves p to a credential that its user has now. It is for the connection that has changed
// them: that takes a request for each mechanism, and if the first ended the session, the old
// password would stay valid for the second.
func (p *Password) Adopt() {
	if !p.Withdrawn() {
		return
	}
	image := p.image()
	if image == nil {
		return
	}
	next := storedVerifier{mechanism: p.proven.Load().mechanism}
	next.text = image.Users().StoredCredential(p.user, next.mechanism)
	for _, kind := range SCRAMs {
		if next.text == "" {
			next = storedVerifier{kind.Name, image.Users().StoredCredential(p.user, kind.Name)}
		}
	}
	if next.text != "" {
		p.proven.Store(&next)
	}
}
