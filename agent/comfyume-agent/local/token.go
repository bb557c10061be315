package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// signIn finds a token that the workshop takes: that of the environment, else the one that
// was typed here before, else one that is typed now.
func (d *door) signIn(ctx context.Context, t Terminal) error {
	if d.token = strings.TrimSpace(t.Token); d.token != "" {
		return d.try(ctx, "the API token in COMFYUME_TOKEN")
	}
	path, err := keptAt(d.to.Host)
	if err != nil {
		return err
	}
	kept, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("could not read the saved API token: %w", err)
	}
	if d.token = strings.TrimSpace(string(written.UTF8(kept))); d.token != "" {
		err = d.try(ctx, "the API token saved in "+path)
		if cluster.CodeOf(err) != cluster.Unauthorized {
			return err
		}
		d.screen.say("Your saved API token is no longer valid.")
	}
	if d.token, err = typed(t, d.to.Host); err != nil {
		return err
	}
	if err := d.try(ctx, "this API token"); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("could not save the API token: %w", err)
	}
	if err := os.WriteFile(path, []byte(d.token+"\n"), 0o600); err != nil {
		return fmt.Errorf("could not save the API token: %w", err)
	}
	return nil
}

// keptAt is the file of a workshop's token: the person's own, for this user of the machine.
func keptAt(host string) (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("could not find a folder to save the API token in (%w): set COMFYUME_TOKEN instead", err)
	}
	return filepath.Join(dir, "comfyume", "token-"+strings.ReplaceAll(strings.ToLower(host), ":", "_")), nil
}

// typed asks for the token, and does not show it.
func typed(t Terminal, host string) (string, error) {
	in, ok := t.In.(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return "", errors.New("no API token found: set COMFYUME_TOKEN, or run this command once in a terminal to enter and save one")
	}
	fmt.Fprintf(t.Out, "Enter the API token your instructor gave you for %s (input is hidden): ", host)
	raw, err := term.ReadPassword(int(in.Fd()))
	fmt.Fprintln(t.Out)
	if err != nil {
		return "", fmt.Errorf("could not read the API token: %w", err)
	}
	token := strings.TrimSpace(string(raw))
	if token == "" {
		return "", errors.New("no API token entered; ask your instructor for one")
	}
	return token, nil
}

// try asks the workshop whether it takes the token.
func (d *door) try(ctx context.Context, which string) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	code, err := d.ask(ctx, "/prompt", nil)
	switch {
	case err != nil:
		return cluster.Errorf(cluster.Unavailable, "cannot reach %s: %v. Check the address and that the workshop is running", d.to, cause(err))
	case code == http.StatusUnauthorized:
		return cluster.Errorf(cluster.Unauthorized, "%s rejected %s: it may be mistyped, expired, revoked or for another workshop. Ask your instructor for a new one", d.to.Host, which)
	case code/100 == 3:
		return cluster.Errorf(cluster.Invalid, "%s redirects to another address: use that address instead (it probably starts with https://)", d.to)
	case code != http.StatusOK:
		return cluster.Errorf(cluster.Unavailable, "%s does not look like a ComfyuME workshop (HTTP %d). Check the address and that the workshop is running", d.to, code)
	}
	return nil
}

// discard reads what is left of an answer, so that its connection can be used again.
func discard(r io.ReadCloser) {
	_, _ = io.Copy(io.Discard, io.LimitReader(r, 1<<20)) // or it cannot
	_ = r.Close()
}
