package installer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// pendingImport holds the paths to import until that has succeeded, so that an interrupted run resumes.
const pendingImport = "/etc/comfyume/pending-import.json"

// ImportPending reports whether an installation has yet to finish its import from v1.
func ImportPending(system systemd.Manager) bool { return exists(system.Path(pendingImport)) }

func (g *Guide) offerImport(_ context.Context, _ *config.Values) error {
	if g.V1 == "" && !g.importing {
		return os.RemoveAll(g.System.Path(pendingImport))
	}
	err := g.resolve(question{
		given: g.V1, prompt: "\nFolder of a ComfyuME v1 installation to import (or press Enter to skip)",
		accept: func(folder string) error {
			if g.V1 = folder; folder == "" {
				return os.RemoveAll(g.System.Path(pendingImport))
			}
			return g.planImport("")
		},
	})
	if err != nil || g.V1 == "" {
		return err
	}
	err = g.resolve(question{
		prompt: "Its htpasswd file (or press Enter to use the passwords in .env)",
		accept: func(htpasswd string) error {
			if htpasswd != "" {
				if err := checkHtpasswd(htpasswd); err != nil {
					return err
				}
			} else if env, err := importv1.ReadEnv(filepath.Join(g.V1, ".env")); err != nil || len(env.Accounts) == 0 {
				g.say("Warning: .env has no accounts, so its participants will need new passwords.")
				return nil
			}
			g.Flags["num-users"] = "0" // The import never changes an existing account's password.
			return g.planImport(htpasswd)
		},
	})
	if err != nil {
		return err
	}
	return g.confirmV1Settings()
}

// confirmV1Settings shows what the planned import can apply, and adds the answer to the plan.
func (g *Guide) confirmV1Settings() error {
	sources, err := g.plannedImport()
	if err != nil {
		return err
	}
	opened, err := importv1.Open(sources)
	if err != nil {
		return err
	}
	defer opened.Close()
	if opened.Offer() == "" {
		return nil
	}
	g.say("\nBesides accounts and files, v1 has:\n%s", opened.Offer())
	sources.ApplySettings = g.ApplyV1
	if !g.ApplyV1 {
		if sources.ApplySettings, err = g.confirm("Apply these too?"); err != nil {
			return err
		}
	}
	return g.savePlannedImport(sources)
}

func checkHtpasswd(path string) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	accounts, err := signin.ReadHtpasswd(bytes.NewReader(raw))
	if err == nil && len(accounts) == 0 {
		return refuse("%s has no accounts.", path)
	}
	return err
}

// planImport checks that V1 can be read, and records it for FinishImport.
func (g *Guide) planImport(htpasswd string) error {
	find := func(name string) string {
		if path := config.Absolute(filepath.Join(g.V1, name)); exists(path) && !isEmptyFolder(path) {
			return path
		}
		return ""
	}
	sources := importv1.Sources{
		Env: find(".env"), Htpasswd: config.Absolute(htpasswd), UserData: find("data/user_data"), Outputs: find("data/outputs"), Inputs: find("data/inputs"),
	}
	if sources.Env+sources.UserData == "" {
		return refuse("%s contains neither .env nor data/user_data. Enter the folder's full path.", g.V1)
	}
	opened, err := importv1.Open(sources)
	if err != nil {
		return refuse("%v", err)
	}
	opened.Close()
	return g.savePlannedImport(sources)
}

// isEmptyFolder ignores hidden files, such as .gitkeep.
func isEmptyFolder(path string) bool {
	entries, err := os.ReadDir(path)
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name()[0] != '.' })
}

func (g *Guide) savePlannedImport(sources importv1.Sources) error {
	path := g.System.Path(pendingImport)
	raw, err := json.Marshal(sources)
	if err == nil {
		err = makeFolder(filepath.Dir(path))
	}
	if err == nil {
		_, err = systemd.WriteFile(path, raw, 0o600)
	}
	return err
}

func (g *Guide) plannedImport() (sources importv1.Sources, err error) {
	raw, err := os.ReadFile(g.System.Path(pendingImport))
	if err == nil {
		err = json.Unmarshal(raw, &sources)
	}
	return sources, err
}

// importAccounts runs while the service starts, because it isn't healthy until someone can sign in.
// If it fails, so does the wait for the service.
func (g *Guide) importAccounts(ctx context.Context, stateDir string) {
	if sources, err := g.plannedImport(); err == nil {
		accounts := importv1.Sources{Env: sources.Env, Htpasswd: sources.Htpasswd}
		_ = poll(ctx, func() bool { return g.Import(ctx, stateDir, accounts, nil) == nil })
	}
}

// FinishImport runs the import, if one was chosen and has not succeeded yet.
func (g *Guide) FinishImport(ctx context.Context, stateDir string) error {
	sources, err := g.plannedImport()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		g.say("Importing from v1...")
		err = g.Import(ctx, stateDir, sources, g.Progress)
	}
	if err != nil {
		return fmt.Errorf("the service is running, but the import is incomplete: %w\nRun the same command again to retry, or delete %s to skip the rest", err, pendingImport)
	}
	return os.Remove(g.System.Path(pendingImport))
}
