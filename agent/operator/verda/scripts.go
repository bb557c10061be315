package verda

import (
	"context"
	"fmt"
	"net/url"
)

// SSHKey is a public key stored in the account.
type SSHKey struct{ ID, Name string }

// SSHKeys lists the account's keys.
func (c *Client) SSHKeys(ctx context.Context) ([]SSHKey, error) {
	return list(ctx, c, "/ssh-keys", url.Values{}, func(k SSHKey) string { return k.ID })
}

// Script is a stored startup script, without its text.
type Script struct{ ID, Name string }

// Scripts lists the account's startup scripts.
func (c *Client) Scripts(ctx context.Context) ([]Script, error) {
	return list(ctx, c, "/scripts", url.Values{}, func(s Script) string { return s.ID })
}

// CreateScript stores a startup script and returns its id. Verda keeps it, with any secrets in it,
// until it is deleted. If the error is Uncertain, look for the name in Scripts.
func (c *Client) CreateScript(ctx context.Context, name, text string) (string, error) {
	if c.DryRun != nil {
		text = fmt.Sprintf("(%d bytes, not shown)", len(text))
	}
	return c.create(ctx, routeScript, map[string]string{"name": name, "script": text})
}

// DeleteScript deletes a startup script. It succeeds if the script is already gone.
func (c *Client) DeleteScript(ctx context.Context, id string) error {
	return c.deleteItem(ctx, "/scripts", id, "")
}
