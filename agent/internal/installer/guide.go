package installer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"slices"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/internal/systemd"
)

// Guide installs a server by asking for what it needs, or upgrades and repairs the installed one.
type Guide struct {
	*Installer
	// Ask prompts for a line. Like AskSecret, it is nil if there is no terminal.
	Ask func(prompt string) (string, error)
	// Upgrade switches the service to Binary, or finishes an interrupted upgrade.
	Upgrade func(context.Context) error
	// Import imports into the running service, and writes a summary unless report is nil.
	Import func(ctx context.Context, stateDir string, sources importv1.Sources, report io.Writer) error
	// V1 is the folder of a v1 installation to import.
	V1 string
	// Kit is the recovery kit of a lost server to replace.
	Kit string
	// SkipOffline restores without waiting for servers that may have newer data.
	SkipOffline bool

	importing bool // the user chose to import, and must be asked for the folder
	// ApplyV1 applies its templates, settings and connections without asking.
	ApplyV1 bool

	LookupHost func(ctx context.Context, host string) ([]string, error)
	Addresses  func() ([]net.Addr, error) // this machine's
}

// Run returns once the service is healthy. Call FinishImport afterwards.
func (g *Guide) Run(ctx context.Context) (Result, error) {
	g.answers, g.whileStarting = map[string]string{}, g.importAccounts
	given, err := config.Load(g.Flags, g.Environ)
	if err != nil {
		return Result{}, err
	}
	unit, err := g.System.Installed()
	if err != nil && !errors.Is(err, systemd.ErrNotInstalled) {
		return Result{}, err
	}
	flags := map[string]string{}
	maps.Copy(flags, g.Flags)
	g.Flags = flags
	stateDir := g.System.Path(linuxStateDir)
	if given.Given("state-dir") {
		stateDir = config.Absolute(given.Text("state-dir"))
	} else if unit != nil {
		stateDir = unit.StateDir()
	}
	replacing := g.Kit != "" || g.Ask != nil && backups.RestorePending(stateDir) && !given.Given("env-file")
	if !replacing && unit == nil && g.V1 == "" && !hasWorkshopData(stateDir) && !backups.RestorePending(stateDir) {
		if replacing, err = g.askPurpose(); err != nil {
			return Result{}, refuse("%v\nComfyuME was not installed.", err)
		}
	}
	switch {
	case replacing:
		return g.replaceServer(ctx, given, unit, stateDir)
	case unit == nil:
		return g.installNew(ctx, given, stateDir)
	}
	return g.update(ctx, given, unit)
}

// RunUnguided is Systemd, and resumes the import of a guided run that installed the service but
// didn't finish. Call FinishImport afterwards.
func (g *Guide) RunUnguided(ctx context.Context) (Result, error) {
	if _, err := g.System.Installed(); errors.Is(err, systemd.ErrNotInstalled) && ImportPending(g.System) {
		// That run was abandoned during its questions.
		if err := os.Remove(g.System.Path(pendingImport)); err != nil {
			return Result{}, err
		}
	}
	g.whileStarting = g.importAccounts
	return g.Systemd(ctx)
}

func (g *Guide) askPurpose() (replacing bool, err error) {
	err = g.resolve(question{
		prompt: "1. Set up a new workshop\n2. Import a ComfyuME v1 installation\n3. Replace a lost server\nChoose 1, 2 or 3",
		accept: func(answer string) error {
			if g.Ask != nil && !slices.Contains([]string{"1", "2", "3"}, answer) {
				return refuse("Enter one of the three numbers.")
			}
			g.importing, replacing = answer == "2", answer == "3"
			return nil
		},
	})
	return replacing, err
}

// update upgrades and repairs the installed service.
func (g *Guide) update(ctx context.Context, given *config.Values, unit *systemd.Unit) (Result, error) {
	if g.V1 != "" {
		if err := g.planImport(""); err != nil {
			return Result{}, err
		}
		if err := g.confirmV1Settings(); err != nil {
			return Result{}, err
		}
	}

	hasData := hasWorkshopData(unit.StateDir())
	upgrading := hasData && g.replacesBuild(unit.Binary)
	if upgrading {
		if err := g.Upgrade(ctx); err != nil {
			return Result{}, err
		}
	}
	result, err := g.repair(ctx, unit, given)
	if err == nil && hasData && !upgrading { // An upgrade may have been interrupted after replacing the binary.
		err = g.Upgrade(ctx)
	}
	result.Changed = result.Changed || upgrading
	return result, err
}

func (g *Guide) installNew(ctx context.Context, given *config.Values, stateDir string) (Result, error) {
	if !given.Given("roles") {
		g.Flags["roles"] = "gateway,queue"
	}
	steps := []func(context.Context, *config.Values) error{g.checkWebPorts, g.askDomain, g.offerImport, g.chooseCertificate, g.askTailscale, g.askPassword}
	if hasWorkshopData(stateDir) || backups.RestorePending(stateDir) { // It already has its accounts.
		steps = []func(context.Context, *config.Values) error{g.checkWebPorts, g.askDomain, g.chooseCertificate, g.askTailscale}
	}
	for _, step := range steps {
		if err := step(ctx, given); err != nil {
			return Result{}, refuse("%v\nComfyuME was not installed. Run the same command again when you are ready.", err)
		}
	}
	return g.Systemd(ctx)
}

// repair leaves the unit of a healthy service alone unless a setting was given, because it may have been edited by hand.
func (g *Guide) repair(ctx context.Context, unit *systemd.Unit, given *config.Values) (Result, error) {
	values, err := g.System.Settings(unit)
	var cfg config.Config
	if err == nil {
		cfg, err = values.Config()
	}
	if err != nil { // The flags may correct the settings. Otherwise, this explains what is wrong.
		return g.Systemd(ctx)
	}
	if err := g.recheckTailscale(ctx, given, &cfg); err != nil {
		return Result{}, err
	}
	if isBehindProxy(&cfg) && given.Given("gateway-listen") && servesWeb(given) { // Without the proxy, it needs a certificate.
		g.Flags["domain"] = cmp.Or(given.Text("domain"), cfg.Domain)
		if err := g.chooseCertificate(ctx, given); err != nil {
			return Result{}, err
		}
	}
	changes := len(g.Flags)+len(g.answers) > 0 || g.BehindProxy || g.Reset || g.User+g.Memory != "" ||
		slices.ContainsFunc(config.Settings(), func(s config.Setting) bool { return given.Given(s.Name) }) ||
		modifiedSince(systemd.StartedAt(cfg.StateDir), g.System.Path(service.SecretsFile))
	if changes || g.replacesBuild(unit.Binary) || systemd.Health(ctx, cfg.StateDir) != nil {
		return g.Systemd(ctx)
	}
	changed, err := g.copyBinary(unit.Binary)
	if err = errors.Join(err, g.syncCopies(ctx), g.System.Enable(ctx)); err == nil {
		g.provideFFmpeg(ctx, &cfg, g.installWithApt)
	}
	return Result{Config: cfg, Binary: unit.Binary, Changed: changed}, err
}
