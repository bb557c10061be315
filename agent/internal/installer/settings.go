package installer

import (
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/cluster"
)

const (
	clientSecretKey = "COMFYUME_TS_CLIENT_SECRET" //nolint:gosec // the variable's name
	authKeyKey      = "COMFYUME_TS_AUTHKEY"
	passwordKey     = "ADMIN_PASSWORD"
)

// settings holds the service's flags and environment.
type settings struct {
	flags   map[string]string // never secret
	secrets *secrets
	kept    []string // installed flags that were not given again
}

// mergeSettings applies the command's flags and environment to the installed flags and secrets.
func (in *Installer) mergeSettings(installed map[string]string, secrets *secrets) (*settings, error) {
	s := &settings{flags: map[string]string{}, secrets: secrets}
	installed = maps.Clone(installed)
	maps.DeleteFunc(installed, func(name, value string) bool {
		_, given := in.Flags[name]
		// --form is only safe for one start.
		return given || value == "" || name == "form" || in.Reset && name != "state-dir"
	})
	if err := s.add(installed, nil); err != nil {
		return nil, refuse("the installed service's settings are invalid (%s). Add --reset to discard them", cluster.MessageOf(err))
	}
	for _, name := range slices.Sorted(maps.Keys(s.flags)) {
		if name != "state-dir" {
			s.kept = append(s.kept, "--"+name)
		}
	}
	given := maps.Clone(in.Flags)
	for _, setting := range config.Settings() {
		if value, ok := given[setting.Name]; ok && value == "" {
			delete(given, setting.Name)
			secrets.remove(setting.Env)
		}
	}
	return s, s.add(given, in.Environ)
}

// mayHoldToken reports whether a setting is a command or address in which people put credentials.
// Everyone can read the unit, so it only goes there if it was given as a flag.
func mayHoldToken(name string) bool {
	return slices.Contains([]string{"idle-hook", "dead-man-hook", "wake", "spot-notice"}, name)
}

// add sorts settings into flags and secrets. The content of an --env-file is imported.
func (s *settings) add(flags map[string]string, environ []string) error {
	values, err := config.Load(flags, environ)
	if err != nil {
		return err
	}
	ours := map[string]bool{}
	for _, v := range values.All() {
		ours[v.Env], ours[v.Env+config.FileSuffix] = true, true
		switch {
		case v.Origin == config.FromDefault || v.Name == "env-file":
		case v.Shown() != v.Text || v.Origin != config.FromFlag && mayHoldToken(v.Name):
			delete(s.flags, v.Name)
			if err := s.secrets.set(v.Env, v.Text); err != nil {
				return err
			}
		case v.Shape == config.Path:
			s.flags[v.Name] = config.Absolute(v.Text)
		default:
			s.flags[v.Name] = v.Text
		}
	}
	if values.Text("env-file") == "" {
		return nil
	}
	others, err := envfile.Read(values.Text("env-file"), func(string) bool { return true }) // for ComfyUI and hooks
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(others)) {
		if !ours[key] && !strings.HasPrefix(key, config.EnvPrefix) {
			if err := s.secrets.set(key, others[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// load validates the settings, as the service will when it starts.
func (s *settings) load(environ []string) (*config.Values, config.Config, error) {
	var cfg config.Config
	values, err := config.LoadService(s.flags, slices.Concat(environ, s.secrets.environ()))
	if err == nil {
		cfg, err = values.Config()
	}
	if err != nil && len(s.kept) > 0 {
		err = refuse("%s. These settings were kept from the installed service: %s. To clear one, give it an empty value. To clear them all, add --reset", cluster.MessageOf(err), strings.Join(s.kept, ", "))
	}
	return values, cfg, err
}

// askForSecrets prompts for what a new machine needs. Unless the service is healthy, it offers to
// replace the Tailscale secret, which may have been mistyped.
func (in *Installer) askForSecrets(s *settings, cfg *config.Config, healthy bool) error {
	for _, key := range slices.Sorted(maps.Keys(in.answers)) {
		if err := s.secrets.set(key, in.answers[key]); err != nil {
			return err
		}
	}
	if in.AskSecret == nil || in.answers != nil || healthy {
		return nil
	}
	given := func(key string) bool {
		return slices.ContainsFunc(in.Environ, func(kv string) bool {
			return strings.HasPrefix(kv, key+"=") || strings.HasPrefix(kv, key+config.FileSuffix+"=")
		})
	}
	ask := func(what, otherwise string, saved bool) (string, error) {
		if saved {
			otherwise = "keep the saved one"
		}
		return in.AskSecret(what + " (or press Enter to " + otherwise + "): ")
	}
	if !cfg.Dev && cfg.Network != config.NetLoopback && !given(clientSecretKey) && !given(authKeyKey) {
		secret, err := ask("Tailscale OAuth client secret or auth key", "sign in with a link", s.secrets.has(clientSecretKey) || s.secrets.has(authKeyKey))
		if err != nil {
			return err
		}
		key, other := clientSecretKey, authKeyKey
		secret = strings.TrimSpace(secret)
		if strings.HasPrefix(secret, "tskey-auth-") || cfg.ControlURL != "" && !strings.HasPrefix(secret, "tskey-client-") {
			key, other = other, key
		} else if secret != "" && !strings.HasPrefix(secret, "tskey-client-") {
			return refuse("an OAuth client secret begins with tskey-client- and an auth key with tskey-auth-. Copy the secret, not the client ID")
		}
		if secret != "" {
			if other == authKeyKey { // A used key would take precedence.
				s.secrets.remove(other)
			}
			if err := s.secrets.set(key, secret); err != nil {
				return err
			}
		}
	}
	if !cfg.Has(cluster.Gateway) || s.secrets.has(passwordKey) || hasWorkshopData(cfg.StateDir) || backups.RestorePending(cfg.StateDir) {
		return nil
	}
	password, err := ask("Instructor password", "generate one", false)
	if err != nil || password == "" {
		return err
	}
	again, err := in.AskSecret("Confirm password: ")
	if err != nil {
		return err
	}
	if again != password {
		return refuse("the passwords don't match")
	}
	return s.secrets.set(passwordKey, password)
}
