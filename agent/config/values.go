package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// Origin says where an effective value came from.
type Origin string

// The origins; an earlier one wins over a later one.
const (
	FromPage    Origin = "page" // set for the whole workshop while it runs
	FromFlag    Origin = "flag"
	FromEnv     Origin = "env"
	FromEnvFile Origin = "env-file"
	FromDefault Origin = "default"
)

// Value is the effective text of a setting.
type Value struct {
	Setting
	Text   string
	Origin Origin
	Key    string // the flag or key that gave it, "" for a default
}

// Shown is the text for people: a secret is named, never shown.
func (v Value) Shown() string {
	if (v.Secret || v.Name == "notify") && v.Text != "" { // whoever knows a topic or a webhook can use it
		return "(set, not shown)"
	}
	return WithoutPasswords(v.Text)
}

// WithoutPasswords hides who signs in at the addresses in a text. A password may
// hold nearly any sign, an @ as well, so it goes as far as it can.
func WithoutPasswords(text string) string {
	parts := strings.Split(text, "://")
	for i, p := range parts[1:] {
		word, _, _ := strings.Cut(p, " ")
		if at := strings.LastIndexByte(word, '@'); at >= 0 {
			parts[i+1] = "(hidden)" + p[at:]
		}
	}
	return strings.Join(parts, "://")
}

// Values are the effective settings with their origins.
type Values struct {
	rows        []Value
	Credentials []Value // USER_CREDENTIALS_USERnnn, by key; all secret
	Notes       []string
}

// ParticipantKey is the family of keys that name a participant and their
// password, as the old installation had them.
var ParticipantKey = regexp.MustCompile(`^USER_CREDENTIALS_[A-Z0-9_]+$`)

// FormatKey told people how to write the others: its "username:password" is
// nobody's account.
const FormatKey = "USER_CREDENTIALS_FORMAT"

// IsParticipant tells whether a variable holds a participant's account.
func IsParticipant(key string) bool { return ParticipantKey.MatchString(key) && key != FormatKey }

// FileSuffix marks a key whose value is the path of a file that holds a secret.
const FileSuffix = "_FILE"

// Load works out the effective settings: flags over environment over env file
// over default. flags hold only what was given on the command line, by flag name.
func Load(flags map[string]string, environ []string) (*Values, error) {
	env := map[string]string{}
	for _, kv := range environ {
		if k, v, ok := strings.Cut(kv, "="); ok && v != "" {
			env[k] = v
		}
	}
	l := loader{flags: map[string]string{}, env: env, table: Settings(), out: &Values{}}
	l.unquote()
	maps.Copy(l.flags, flags)
	if err := errors.Join(l.renamed(l.flags, "the command line", true), l.renamed(env, "the environment", false)); err != nil {
		return nil, err
	}
	if err := l.unknown(env, "the environment"); err != nil {
		return nil, err
	}
	if err := l.readEnvFile(); err != nil {
		return nil, err
	}
	for _, s := range l.table {
		v, err := l.value(s)
		if err != nil {
			return nil, err
		}
		l.out.rows = append(l.out.rows, v)
	}
	l.out.localDefaults()
	return l.out, l.participants()
}

// localDefaults are the defaults of a workshop on one machine: --dev, or several agents
// that meet on it. No port of it needs root.
func (v *Values) localDefaults() {
	dev, err := parseSwitch(v.Text("dev"))
	dev = dev && err == nil
	for i := range v.rows {
		switch r := &v.rows[i]; {
		case r.Origin != FromDefault:
		case r.Name == "gateway-listen" && (dev || v.Text("network") == NetLoopback):
			r.Text = devGatewayListen
		case r.Name == "roles" && dev:
			r.Text = devRoles
		}
	}
}

// ShownSetting is an effective setting as people may see it.
type ShownSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Origin Origin `json:"origin"`
	Key    string `json:"key,omitempty"` // the flag or key that gave it
}

// ShownSettings answers GET /api/config: what the running agent was started with.
type ShownSettings struct {
	Schema   int            `json:"schema_version,omitempty"`
	Node     string         `json:"node,omitempty"`      // "" = nobody runs with them yet
	StateDir string         `json:"state_dir,omitempty"` // of Node
	Settings []ShownSetting `json:"settings"`
}

// Shown are all effective settings; secrets are named, never shown.
func (v *Values) Shown() (out []ShownSetting) {
	for _, r := range v.All() {
		out = append(out, ShownSetting{r.Name, r.Shown(), r.Origin, r.Key})
	}
	return out
}

type loader struct {
	flags, env, file map[string]string
	table            []Setting
	out              *Values
}

// unquote takes the quotes off what docker run --env-file passed on with them: with these no
// password is right, and nobody sees why.
func (l *loader) unquote() {
	var changed []string
	for _, k := range slices.Sorted(maps.Keys(l.env)) {
		ours := IsParticipant(k) || slices.ContainsFunc(l.table, func(s Setting) bool { return s.Env == k })
		if text := envfile.Unquoted(l.env[k]); ours && text != l.env[k] {
			l.env[k] = text
			changed = append(changed, k)
		}
	}
	if len(changed) > 0 {
		l.out.Notes = append(l.out.Notes, "removed the quotes around "+strings.Join(changed, ", ")+" (docker run --env-file does not strip them). If a password really includes quotes, save the password in a file and set NAME"+FileSuffix+" to that file's path, where NAME is the original variable")
	}
}

func (l *loader) readEnvFile() error {
	path := cmp.Or(l.flags["env-file"], l.env[EnvPrefix+"ENV_FILE"])
	if path == "" {
		return nil
	}
	file, err := ReadEnv(path)
	if err != nil {
		return err
	}
	if err := checkKitFormat(path, file); err != nil {
		return err
	}
	for k, v := range file {
		if v == "" {
			delete(file, k)
		}
	}
	l.file = file
	if slices.ContainsFunc(slices.Sorted(maps.Keys(file)), func(k string) bool { return strings.HasPrefix(k, "REDIS_") }) {
		l.out.Notes = append(l.out.Notes, "the REDIS_ variables in "+path+" are ignored: ComfyuME no longer uses Redis")
	}
	if err := l.renamed(file, path, false); err != nil {
		return err
	}
	return l.unknown(file, path)
}

// ReadEnv reads a file of KEY=value lines; passwords keep their dollars.
func ReadEnv(path string) (map[string]string, error) {
	secret := map[string]bool{}
	for _, s := range Settings() {
		secret[s.Env] = s.Secret
	}
	return envfile.Read(path, func(key string) bool { return secret[key] || IsParticipant(key) })
}

// unknown refuses keys that look like ours and are not: a misspelt key that is
// quietly ignored costs an instructor an hour.
func (l *loader) unknown(env map[string]string, where string) error {
	var known []string
	for _, s := range l.table {
		known = append(known, s.Env)
		if s.Secret {
			known = append(known, s.Env+FileSuffix)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(env)) {
		if strings.HasPrefix(k, EnvPrefix) && k != TokenKey && !slices.Contains(known, k) {
			if meant := Suggest(k, known); meant != "" {
				return cluster.Errorf(cluster.Invalid, "unknown variable %s in %s: did you mean %s?", k, where, meant)
			}
			return cluster.Errorf(cluster.Invalid, "unknown variable %s in %s: remove it. Change workshop settings, such as the time zone, on the dashboard", k, where)
		}
	}
	return nil
}

func (l *loader) value(s Setting) (Value, error) {
	v := Value{Setting: s}
	if text, ok := l.flags[s.Name]; ok {
		if s.Secret {
			return v, cluster.Errorf(cluster.Invalid, "--%s is a secret and cannot be passed as a flag: set %s, or set %s to the path of a file containing it", s.Name, s.Env, s.Env+FileSuffix)
		}
		v.Text, v.Origin, v.Key = text, FromFlag, "--"+s.Name
		return v, s.Check(v)
	}
	for _, from := range []struct {
		env    map[string]string
		origin Origin
	}{{l.env, FromEnv}, {l.file, FromEnvFile}} {
		text, key, err := lookup(from.env, s.Env, s.Secret)
		if err != nil {
			return v, err
		}
		if text != "" {
			v.Text, v.Origin, v.Key = text, from.origin, key
			return v, s.Check(v)
		}
	}
	v.Text, v.Origin = s.Default, FromDefault
	return v, nil
}

// lookup reads a key, or for a secret the file that KEY_FILE names.
func lookup(env map[string]string, key string, secret bool) (text, from string, err error) {
	text = env[key]
	path := env[key+FileSuffix]
	if !secret || path == "" {
		return text, key, nil
	}
	if text != "" {
		return "", "", cluster.Errorf(cluster.Invalid, "both %s and %s are set: remove one", key, key+FileSuffix)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", "", cluster.Errorf(cluster.Invalid, "cannot read the file set in %s: %v", key+FileSuffix, err)
	}
	if text, err = written.Secret(b); err != nil {
		return "", "", cluster.Errorf(cluster.Invalid, "cannot read the file set in %s: %s", key+FileSuffix, cluster.MessageOf(err))
	}
	if text = strings.TrimRight(text, "\n"); text == "" {
		return "", "", cluster.Errorf(cluster.Invalid, "the file set in %s is empty: %s", key+FileSuffix, path)
	}
	return text, key + FileSuffix, nil
}

// participants collects the family of keys that hold NAME:PASSWORD.
func (l *loader) participants() error {
	seen := map[string]bool{}
	for _, from := range []struct {
		env    map[string]string
		origin Origin
	}{{l.env, FromEnv}, {l.file, FromEnvFile}} {
		for _, k := range slices.Sorted(maps.Keys(from.env)) {
			key := strings.TrimSuffix(k, FileSuffix)
			if !IsParticipant(key) || seen[key] {
				continue
			}
			seen[key] = true
			text, origin, err := lookup(from.env, key, true)
			if err != nil {
				return err
			}
			v := Value{Setting: Setting{Name: strings.ToLower(key), Env: key, Secret: true, Group: groupPeople}, Text: text, Origin: from.origin, Key: origin}
			l.out.Credentials = append(l.out.Credentials, v)
		}
	}
	slices.SortFunc(l.out.Credentials, func(a, b Value) int { return cmp.Compare(a.Env, b.Env) })
	return nil
}

// All lists every effective value, participants' keys last.
func (v *Values) All() []Value { return append(slices.Clone(v.rows), v.Credentials...) }

// Lines are the settings that somebody gave, as a file of KEY=value lines. Where the
// state lies is the machine's own affair, and not among them.
func (v *Values) Lines() string {
	var out strings.Builder
	for _, r := range v.All() {
		if r.Origin == FromDefault || r.Name == "state-dir" || r.Name == "env-file" || r.Name == "form" {
			continue
		}
		if strings.HasSuffix(r.Text, `\`) { // no quotes hold it
			fmt.Fprintf(&out, "# %s ends with a backslash and cannot be saved in this file: set it manually\n", r.Env)
			continue
		}
		fmt.Fprintf(&out, "%s=%s\n", r.Env, envfile.Quoted(r.Text))
	}
	return out.String()
}

// Text is the effective text of a setting in the table.
func (v *Values) Text(name string) string {
	for _, r := range v.rows {
		if r.Name == name {
			return r.Text
		}
	}
	panic("agent: unknown setting " + name) // a defect, found by every test
}

// Given reports whether somebody set it.
// Given reports whether somebody set it.
func (v *Values) Given(name string) bool {
	return slices.ContainsFunc(v.rows, func(r Value) bool { return r.Name == name && r.Origin != FromDefault })
}

// Check refuses a text that does not have the setting's shape.
func (s Setting) Check(v Value) error {
	fail := func(want string) error {
		if s.Secret {
			return cluster.Errorf(cluster.Invalid, "%s: %s", v.Key, want)
		}
		return cluster.Errorf(cluster.Invalid, "%s=%s: %s", v.Key, v.Shown(), want)
	}
	if len(s.Words) > 0 && !slices.Contains(s.Words, v.Text) {
		return fail("use one of: " + strings.Join(s.Words, ", "))
	}
	var err error
	switch s.Shape {
	case Switch:
		_, err = parseSwitch(v.Text)
	case Number:
		_, err = parseNumber(v.Text)
	case Duration:
		if s.Name == "verify-every" || s.Name == "retain-outputs" { // 0 means never, or forever
			_, err = optionalDuration(v.Text)
		} else {
			_, err = parseDuration(v.Text)
		}
	case Size:
		_, err = ParseSize(v.Text)
	case Text, Path, List:
	}
	if err != nil {
		return fail(err.Error())
	}
	return nil
}

// String keeps secrets out of logs and panics.
func (v Value) String() string { return fmt.Sprintf("%s=%s (%s)", v.Name, v.Shown(), v.Origin) }
