package config_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
)

func load(t *testing.T, flags map[string]string, env ...string) (*config.Values, error) {
	t.Helper()
	return config.Load(flags, env)
}

// effective is one setting of a load that must work.
func effective(t *testing.T, name string, flags map[string]string, env ...string) config.Value {
	t.Helper()
	v, err := load(t, flags, env...)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range v.All() {
		if r.Name == name {
			return r
		}
	}
	t.Fatalf("there is no setting %q", name)
	return config.Value{}
}

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTableIsComplete(t *testing.T) {
	names, keys := map[string]bool{}, map[string]bool{}
	for _, s := range config.Settings() {
		if names[s.Name] || keys[s.Env] {
			t.Errorf("%s (%s) stands twice", s.Name, s.Env)
		}
		names[s.Name], keys[s.Env] = true, true
		if s.Help == "" || !strings.HasSuffix(s.Help, ".") || s.Group == "" || s.Shape == "" {
			t.Errorf("%s lacks a sentence, a group or a shape", s.Name)
		}
		if s.Secret && s.Default != "" {
			t.Errorf("the secret %s has a default", s.Name)
		}
	}
	for _, name := range []string{
		"roles", "state-dir", "gateway-listen", "site-listen", "dev", "comfyui-url", "templates", "default-template", "frontend-version",
		"frontend-wheel", "frontend-sha256", "package-index", "num-users", "user-prefix", "htpasswd", "max-queue-depth", "max-body", "env-file", "log-level", "log-format", "hostname", "grace", "wheel-dir",
	} {
		if !names[name] {
			t.Errorf("the setting %s is missing", name)
		}
	}
}

// Every default must pass the checks that given texts must pass.
func TestDefaultsHaveTheirShape(t *testing.T) {
	for _, s := range config.Settings() {
		if s.Default == "" {
			continue
		}
		if _, err := load(t, map[string]string{s.Name: s.Default}); err != nil {
			t.Errorf("%s: %v", s.Name, err)
		}
	}
}

func TestPrecedence(t *testing.T) {
	path := file(t, "COMFYUME_GRACE=3s\nCOMFYUME_HOSTNAME=from-file\nPATH_OF_OTHERS=x\n")
	for _, c := range []struct {
		name, text string
		origin     config.Origin
		flags      map[string]string
		env        []string
	}{
		{"grace", "1s", config.FromFlag, map[string]string{"grace": "1s", "env-file": path}, []string{"COMFYUME_GRACE=2s"}},
		{"grace", "2s", config.FromEnv, map[string]string{"env-file": path}, []string{"COMFYUME_GRACE=2s"}},
		{"grace", "3s", config.FromEnvFile, map[string]string{"env-file": path}, nil},
		{"grace", "3s", config.FromEnvFile, nil, []string{"COMFYUME_ENV_FILE=" + path}},
		{"grace", "30s", config.FromDefault, nil, nil},
		{"grace", "30s", config.FromDefault, nil, []string{"COMFYUME_GRACE="}},
		{"gateway-listen", ":443", config.FromDefault, nil, nil},
		{"gateway-listen", "127.0.0.1:8800", config.FromDefault, map[string]string{"dev": "true"}, nil},
		{"gateway-listen", ":443", config.FromFlag, map[string]string{"dev": "true", "gateway-listen": ":443"}, nil},
		{"admin-password", "hush", config.FromEnv, nil, []string{"ADMIN_PASSWORD=hush"}},
	} {
		t.Run(fmt.Sprintf("%s is %s by %s", c.name, c.text, c.origin), func(t *testing.T) {
			got := effective(t, c.name, c.flags, c.env...)
			if got.Text != c.text || got.Origin != c.origin {
				t.Errorf("%s = %q by %s", c.name, got.Text, got.Origin)
			}
		})
	}
}

func TestRefusedSettings(t *testing.T) {
	secret := file(t, "from-file\n")
	for _, c := range []struct {
		name  string
		flags map[string]string
		env   []string
		want  string
	}{
		{"misspelt key", nil, []string{"COMFYUME_STATEDIR=/x"}, "did you mean COMFYUME_STATE_DIR"},
		{"key that resembles no other", nil, []string{"COMFYUME_TIME_ZONE=Australia/Sydney"}, "on the dashboard"},
		{"misspelt key in the env file", map[string]string{"env-file": file(t, "COMFYUME_ROLLS=queue\n")}, nil, "did you mean COMFYUME_ROLES"},
		{"file form of what is no secret", nil, []string{"COMFYUME_ROLES_FILE=/x"}, "unknown variable COMFYUME_ROLES_FILE"},
		{"no such env file", map[string]string{"env-file": "/no/such/file"}, nil, "does not exist"},
		{"damaged env file", map[string]string{"env-file": file(t, "A=1\nADMIN_PASSWORD=\"topsecret\nno end")}, nil, "syntax error on line 2: expected KEY=value"},
		{"secret by flag", map[string]string{"admin-password": "topsecret"}, nil, "cannot be passed as a flag"},
		{"secret twice", nil, []string{"ADMIN_PASSWORD=topsecret", "ADMIN_PASSWORD_FILE=" + secret}, "remove one"},
		{"secret's file is missing", nil, []string{"ADMIN_PASSWORD_FILE=/no/such/file"}, "cannot read the file"},
		{"secret's file is empty", nil, []string{"ADMIN_PASSWORD_FILE=" + file(t, "\n")}, "is empty"},
		{"no number", map[string]string{"num-users": "many"}, nil, `--num-users=many: "many" is not a valid number: use a whole number`},
		{"negative number", map[string]string{"max-queue-depth": "-1"}, nil, "whole number"},
		{"no duration", nil, []string{"COMFYUME_GRACE=soon"}, "COMFYUME_GRACE=soon: \"soon\" is not a valid duration: use"},
		{"no size", map[string]string{"max-body": "0"}, nil, "use a size"},
		{"no switch", nil, []string{"COMFYUME_DEV=maybe"}, "true or false"},
		{"unknown word", map[string]string{"log-level": "loud"}, nil, "use one of: debug, info, warn, error"},
		{"participant without a password", map[string]string{"dev": "true"}, []string{"USER_CREDENTIALS_USER001=topsecret"}, "must be NAME:PASSWORD"},
		{"participant with a path for a name", map[string]string{"dev": "true"}, []string{"USER_CREDENTIALS_USER001=../x:topsecret"}, "before the colon"},
		{"one participant twice", map[string]string{"dev": "true"}, []string{"USER_CREDENTIALS_USER001=a:topsecret", "USER_CREDENTIALS_USER002=a:topsecret"}, "is defined twice"},
		{"instructor is a participant", map[string]string{"dev": "true"}, []string{"USER_CREDENTIALS_USER001=admin:topsecret"}, "instructor's username"},
		{"participant named like a page", map[string]string{"dev": "true"}, []string{"USER_CREDENTIALS_USER001=queue:topsecret"}, "reserved for a ComfyuME page"},
		{"no roles", nil, nil, "specify this machine's roles"},
		{"unknown role", map[string]string{"roles": "gatway"}, nil, "unknown role"},
		{"a place on a node without files", map[string]string{"roles": "queue", "backup-to": "dir:/mnt/x"}, nil, "requires the gateway or backup role"},
		{"R2 spelled wrong", map[string]string{"roles": "gateway,queue", "backup-to": "s3:https://a.r2.cloudflarestorage.com.eu/b"}, nil, "s3:https://a.eu.r2.cloudflarestorage.com/b"},
		{"a ComfyUI version that is no release", map[string]string{"roles": "gpu", "comfyui-version": "master"}, nil, "Enter a release number"},
		{"dev without a gateway", map[string]string{"dev": "true", "roles": "queue"}, nil, "queue and gateway"},
		{"a node that cannot form", map[string]string{"roles": "gateway", "form": "true"}, nil, "queue role"},
		{"unknown network", map[string]string{"roles": "queue", "network": "token-ring"}, nil, "use one of: tailnet, loopback"},
		{"too many processes of the default ComfyUI", map[string]string{"roles": "gateway,queue,gpu", "workers-per-gpu": "4"}, nil, "between 1 and 3"},
		{"ComfyUI without gpu", map[string]string{"roles": "gateway,queue", "comfyui-url": "http://127.0.0.1:1"}, nil, "add gpu"},
		{"no address", map[string]string{"dev": "true", "comfyui-url": "127.0.0.1:8188"}, nil, "use an address such as"},
		{"a password that no address can hold", map[string]string{"dev": "true"}, []string{"COMFYUME_COMFYUI_URL=http://ann:topsecret#1@127.0.0.1:8188"}, "encode @"},
		{"a password with a comma", map[string]string{"dev": "true", "comfyui-url": "http://ann:topsecret,1@127.0.0.1:8188"}, nil, "%2C"},
		{"no port", map[string]string{"dev": "true", "gateway-listen": "localhost"}, nil, "use HOST:PORT"},
		{"too many users", map[string]string{"dev": "true", "num-users": "1000"}, nil, "the maximum is 999"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v, err := load(t, c.flags, c.env...)
			if err == nil {
				_, err = v.Config()
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("error %v, want one with %q", err, c.want)
			}
			if cluster.CodeOf(err) != cluster.Invalid {
				t.Errorf("code %s, want invalid", cluster.CodeOf(err))
			}
			if strings.Contains(err.Error(), "topsecret") {
				t.Errorf("the error tells a secret: %v", err)
			}
		})
	}
}

func TestSecretsAreNeverShown(t *testing.T) {
	env := []string{"ADMIN_PASSWORD=topsecret-1", "USER_CREDENTIALS_USER001=user001:topsecret-2", "COMFYUME_TS_AUTHKEY_FILE=" + file(t, "topsecret-3\n")}
	v, err := load(t, map[string]string{"dev": "true"}, env...)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := v.Config()
	if err != nil {
		t.Fatal(err)
	}
	if got := cfg.Participants["user001"]; string(got) != "topsecret-2" {
		t.Errorf("the password of user001 was not read")
	}
	asJSON, err := json.Marshal(cfg.Participants)
	if err != nil {
		t.Fatal(err)
	}
	var shown strings.Builder
	for _, r := range v.All() {
		fmt.Fprintln(&shown, r.Shown(), r)
	}
	for _, text := range []string{shown.String(), fmt.Sprintf("%v %+v %#v %s", cfg, cfg, cfg.Participants, cfg.AdminPassword), string(asJSON)} {
		if strings.Contains(text, "topsecret") {
			t.Errorf("a secret is shown: %s", text)
		}
	}
	for typed, want := range map[string]string{
		"http://ann:topsecret@127.0.0.1:8188,http://127.0.0.1:8189": "http://(hidden)@127.0.0.1:8188,http://127.0.0.1:8189",
		"http://topsecret@gpu:8188,http://ann:top@secret@gpu:8189":  "http://(hidden)@gpu:8188,http://(hidden)@gpu:8189",
	} {
		if got := effective(t, "comfyui-url", map[string]string{"comfyui-url": typed}); got.Shown() != want || got.Text != typed {
			t.Errorf("%s is shown as %s", typed, got.Shown())
		}
	}
	if got := effective(t, "ts-authkey", nil, env[2]); got.Key != "COMFYUME_TS_AUTHKEY_FILE" || got.Text != "topsecret-3" {
		t.Errorf("the key from a file: %q by %q", got.Text, got.Key)
	}
}

func TestOldEnvFileIsAccepted(t *testing.T) {
	path := file(t, `# the old installation's
DOMAIN=comfy.example.net
REDIS_PASSWORD=x
NUM_USERS=20
USER_CREDENTIALS_USER001="user001:pass one"
USER_CREDENTIALS_USER002=user002:two
ADMIN_PASSWORD=three
`)
	v, err := load(t, map[string]string{"env-file": path, "dev": "true"}, "USER_CREDENTIALS_USER002=user002:from-env")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := v.Config()
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.Participants) != 2 || string(cfg.Participants["user001"]) != "pass one" || string(cfg.Participants["user002"]) != "from-env" {
		t.Errorf("%d participants were read, or the wrong passwords", len(cfg.Participants))
	}
	if len(v.Notes) != 1 || !strings.Contains(v.Notes[0], "REDIS_") {
		t.Errorf("notes = %q", v.Notes)
	}
}

// TestPasswordsWithQuotesOfDocker: docker run --env-file hands a value on with its quotes, and
// the instructor could not sign in with the password that stands between them.
func TestPasswordsWithQuotesOfDocker(t *testing.T) {
	env := []string{`ADMIN_USERNAME='teacher'`, `ADMIN_PASSWORD="secret-$admin"`, `USER_CREDENTIALS_C1="c1:say \"hi\""`, `USER_CREDENTIALS_C2=c2:"quoted"`, `COMFYUME_COMFYUI_ARGS="--a b" "--c d"`}
	v, err := load(t, map[string]string{"dev": "true"}, env...)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := v.Config()
	if err != nil {
		t.Fatal(err)
	}
	if cfg.AdminUsername != "teacher" || cfg.AdminPassword != "secret-$admin" || cfg.Participants["c1"] != `say "hi"` || cfg.Participants["c2"] != `"quoted"` || cfg.ComfyUIArgs != `"--a b" "--c d"` {
		t.Errorf("%s, %q, %q, %q", cfg.AdminUsername, string(cfg.AdminPassword), string(cfg.Participants["c1"]), cfg.ComfyUIArgs)
	}
	if got := effective(t, "user_credentials_c1", map[string]string{"env-file": file(t, env[2]+" # Carla\n")}); got.Text != `c1:say "hi"` {
		t.Errorf("from an env file: %q", got.Text)
	}
	if len(v.Notes) != 1 || !strings.Contains(v.Notes[0], "removed the quotes around ADMIN_PASSWORD, ADMIN_USERNAME, USER_CREDENTIALS_C1 (") || strings.Contains(v.Notes[0], "secret") {
		t.Errorf("notes = %q", v.Notes)
	}
}

// TestFilesOfWindows: settings and passwords that Notepad or PowerShell saved are read as they
// were typed; letters that cannot be read are named, not guessed at.
func TestFilesOfWindows(t *testing.T) {
	text := "DOMAIN=comfy.example.net\r\nADMIN_PASSWORD=Grüße\r\n"
	wide := "\xff\xfe"
	for _, r := range text {
		wide += string([]byte{byte(r), byte(r >> 8)})
	}
	for what, saved := range map[string]string{"UTF-8 with a mark": "\ufeff" + text, "UTF-16": wide} {
		if got := effective(t, "admin-password", map[string]string{"env-file": file(t, saved)}); got.Text != "Grüße" {
			t.Errorf("%s: %q", what, got.Text)
		}
		if got := effective(t, "admin-password", nil, "ADMIN_PASSWORD_FILE="+file(t, strings.Replace(saved, "DOMAIN=", "", 1))); !strings.HasSuffix(got.Text, "Grüße") {
			t.Errorf("%s, a file of its own: %q", what, got.Text)
		}
	}
	if got := effective(t, "admin-password", map[string]string{"env-file": file(t, "NOTE=Zo\xeb\nADMIN_PASSWORD=plain-ascii # M\xfcller\n")}); got.Text != "plain-ascii" {
		t.Errorf("Windows-1252 outside the password: %q", got.Text)
	}
	_, err := load(t, map[string]string{"env-file": file(t, "DOMAIN=comfy.example.net\nADMIN_PASSWORD=Gr\xfc\xdfe\n")})
	if err == nil || !strings.Contains(err.Error(), "line 2 contains characters that are not valid UTF-8") || strings.Contains(err.Error(), "Gr") {
		t.Errorf("Latin-1: %v", err)
	}
}

// TestRenamedSettings: whoever starts an agent as before the last release finds it started
// the same, and reads what to write from now on.
func TestRenamedSettings(t *testing.T) {
	for _, c := range []struct {
		flags map[string]string
		env   []string
		key   string
		note  string
	}{
		{map[string]string{"keep": "dir:/mnt/x"}, nil, "--backup-to", "--keep has been renamed to --backup-to: update it in the command line"},
		{nil, []string{"COMFYUME_KEEP=dir:/mnt/x"}, "COMFYUME_BACKUP_TO", "COMFYUME_KEEP has been renamed to COMFYUME_BACKUP_TO: update it in the environment"},
		{map[string]string{"env-file": file(t, "COMFYUME_KEEP=dir:/mnt/x\n")}, nil, "COMFYUME_BACKUP_TO", "COMFYUME_KEEP has been renamed to COMFYUME_BACKUP_TO"},
	} {
		v, err := load(t, c.flags, c.env...)
		if err != nil {
			t.Fatal(err)
		}
		got := effective(t, "backup-to", c.flags, c.env...)
		if got.Text != "dir:/mnt/x" || got.Key != c.key || len(v.Notes) != 1 || !strings.Contains(v.Notes[0], c.note) {
			t.Errorf("%v %v: %q by %s, notes %q", c.flags, c.env, got.Text, got.Key, v.Notes)
		}
	}
	_, err := load(t, map[string]string{"keep": "dir:/mnt/x", "backup-to": "dir:/mnt/y"})
	if err == nil || !strings.Contains(err.Error(), "--keep is the old name of --backup-to") {
		t.Errorf("both names at once: %v", err)
	}
}
