package importv1

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/status"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// Key says what becomes of one key of the predecessor's .env. It never holds a
// secret that is shown.
type Key struct {
	Key     string `json:"key"`
	Setting string `json:"setting,omitempty"` // the key of today's env file, "" = it has none
	Value   string `json:"value,omitempty"`   // for people
	GPU     bool   `json:"gpu,omitempty"`     // it belongs to the env file of GPU machines
	Command string `json:"command,omitempty"` // what sets it, if no env file does
	Account string `json:"account,omitempty"` // whose password it is
	Ignored string `json:"ignored,omitempty"` // why nothing becomes of it
	Applied string `json:"applied,omitempty"` // what the import set up with it

	text string // of Setting, to be written
}

// Env is the predecessor's .env, every key of it.
type Env struct {
	Keys     []Key
	Accounts []status.NewUser

	values map[string]string // as in the file, with secrets
}

// converted returns a key's value as a setting of this version, or "" if it is missing or invalid.
func (e *Env) converted(key string) string {
	if i := slices.IndexFunc(e.Keys, func(k Key) bool { return k.Key == key }); i >= 0 {
		return e.Keys[i].text
	}
	return ""
}

// ReadEnv reads a .env of the predecessor. A key that is of no use is no error:
// its row says why.
func ReadEnv(path string) (*Env, error) {
	file, err := config.ReadEnv(path)
	if err != nil {
		return nil, err
	}
	return mapEnv(file, filepath.Dir(config.Absolute(path))), nil
}

func mapEnv(file map[string]string, dir string) *Env {
	m := mapper{file: file, dir: dir, settings: map[string]config.Setting{}, names: map[cluster.User]string{}, out: &Env{values: file}}
	for _, s := range config.Settings() {
		m.settings[s.Name], m.settings["="+s.Env] = s, s
	}
	for _, k := range slices.Sorted(maps.Keys(file)) {
		row := m.row(k)
		row.Key = k
		m.out.Keys = append(m.out.Keys, row)
	}
	return m.out
}

// Used is how many keys something becomes of.
func (e *Env) Used() (n int) {
	for _, k := range e.Keys {
		if k.Ignored == "" {
			n++
		}
	}
	return n
}

type mapper struct {
	file     map[string]string
	dir      string                    // relative paths of the file begin here
	settings map[string]config.Setting // by name, and by "=" and key
	names    map[cluster.User]string
	out      *Env
}

func (m *mapper) row(key string) Key {
	text := m.file[key]
	if text == "" {
		return Key{Ignored: "the value is empty"}
	}
	if config.IsParticipant(strings.TrimSuffix(key, config.FileSuffix)) {
		return m.account(key, text)
	}
	if s, ok := m.settings["="+key]; ok {
		return m.setting(s, key, text)
	}
	for _, r := range v1Renamed() {
		if r.key != key {
			continue
		}
		if r.needs != "" && m.file[r.needs] == "" {
			return Key{Ignored: fmt.Sprintf("this setting has no effect without %s", r.needs)}
		}
		if r.change != nil {
			text = r.change(text)
		}
		return m.setting(m.settings[r.setting], key, text)
	}
	if key == "QUEUE_MODE" {
		mode, err := parseQueueMode(text)
		if err != nil {
			return Key{Ignored: cluster.MessageOf(err)}
		}
		return Key{Command: cure.SetMode.Say(mode)}
	}
	return Key{Ignored: m.why(key)}
}

// setting is a key that today's table has, under the same name or another.
func (m *mapper) setting(s config.Setting, key, text string) Key {
	switch s.Shape {
	case config.Path:
		text = m.absolute(text)
	case config.List:
		if s.Name == "models-dir" {
			text = m.absolute(text)
		}
	}
	v := config.Value{Setting: s, Text: text, Key: key}
	if err := s.Check(v); err != nil {
		return Key{Ignored: "not a valid value for " + s.Env + ": " + wanted(err, v)}
	}
	return Key{Setting: s.Env, Value: v.Shown(), GPU: s.Group == config.GroupGPU, text: text}
}

// wanted is a check's sentence without the value that stands before it.
func wanted(err error, v config.Value) string {
	return strings.TrimPrefix(strings.TrimPrefix(cluster.MessageOf(err), v.Key+"="+v.Text+": "), v.Key+": ")
}

// absolute reads a path of the file as the old system did: from its own folder.
func (m *mapper) absolute(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(m.dir, path)
}

func (m *mapper) account(key, text string) Key {
	if strings.HasSuffix(key, config.FileSuffix) {
		return Key{Ignored: "password files are not supported; put the password in the .env file, or use the htpasswd file"}
	}
	all, err := config.Participants([]config.Value{{Text: text, Key: key}})
	if err != nil {
		return Key{Ignored: cluster.MessageOf(err)}
	}
	for name, password := range all {
		if before := m.names[name]; before != "" {
			return Key{Ignored: fmt.Sprintf("%s is already defined in %s", name, before)}
		}
		m.names[name] = key
		m.out.Accounts = append(m.out.Accounts, status.NewUser{Name: name, Password: string(password)})
		return Key{Account: string(name)}
	}
	return Key{Ignored: "the username is missing"}
}

// v1Rename is a key that has another name today.
type v1Rename struct {
	key, setting string
	needs        string // a key without which it means nothing
	change       func(string) string
}

func v1Renamed() []v1Rename {
	port := func(s string) string { return ":" + s }
	return []v1Rename{
		{key: "NUM_USERS", setting: "num-users"},
		{key: "USER_ID_PREFIX", setting: "user-prefix"},
		{key: "MAX_QUEUE_DEPTH", setting: "max-queue-depth"},
		{key: "LOG_LEVEL", setting: "log-level", change: v1Level},
		{key: "LOG_FORMAT", setting: "log-format"},
		{key: "NGINX_HTTPS_PORT", setting: "gateway-listen", change: port},
		{key: "NGINX_HTTP_PORT", setting: "redirect-listen", change: port, needs: "SSL_CERT_PATH"},
		{key: "WORKFLOWS_PATH", setting: "templates"},
		{key: "MODELS_PATH", setting: "models-dir"},
		{key: "COMFYUI_VERSION", setting: "comfyui-version"},
		{key: "COMFYUI_PORT", setting: "comfyui-port"},
		{key: "COMFYUI_URL", setting: "comfyui-url"},
		{key: "NUM_WORKERS", setting: "workers-per-gpu"},
	}
}

// v1Level is a level of Python's as ours.
func v1Level(s string) string {
	s = strings.ToLower(s)
	switch s {
	case "warning":
		return "warn"
	case "critical", "fatal":
		return "error"
	}
	return s
}

// why is the reason for which nothing becomes of a key.
func (m *mapper) why(key string) string {
	if strings.HasPrefix(key, config.EnvPrefix) {
		var known []string
		for _, s := range config.Settings() {
			known = append(known, s.Env)
		}
		if meant := config.Suggest(key, known); meant != "" {
			return "unknown setting; did you mean " + meant + "?"
		}
		return "unknown setting"
	}
	for _, r := range v1Dropped() {
		for _, k := range r.keys {
			if prefix, family := strings.CutSuffix(k, "*"); k == key || family && strings.HasPrefix(key, prefix) {
				return r.why
			}
		}
	}
	return "not a known setting in the old or new version"
}

type v1Reason struct {
	keys []string // "NAME", or "BEGINNING*"
	why  string
}

// v1Dropped are the old system's keys that have no place here, with the reason.
func v1Dropped() []v1Reason {
	return []v1Reason{
		{[]string{"REDIS_*", "APP_SERVER_REDIS_*", "INFERENCE_SERVER_REDIS_*"}, "Redis is no longer used; the queue is stored in the replicated log"},
		{[]string{"QUEUE_MANAGER_*"}, "there is no separate queue manager; servers elect a leader automatically"},
		{[]string{config.FormatKey}, "this is an example of the account format, not a real account; importing it would let anyone sign in"},
		{[]string{"OUTPUTS_PATH"}, "to import the files in this folder, use --outputs=FOLDER"},
		{[]string{"INPUTS_PATH"}, "to import the files in this folder, use --inputs=FOLDER"},
		{[]string{"JOB_TIMEOUT", "COMFYUI_TIMEOUT", "HTTP_CLIENT_TIMEOUT"}, "jobs no longer have a time limit; a job is only stopped if it stalls (see --no-progress)"},
		{[]string{"ENABLE_PRIORITY"}, "no longer needed; priorities are available in every queue mode"},
		{[]string{"SERVER_MODE", "INFERENCE_MODE", "INFERENCE_PROVIDER", "COMFYUI_MODE"}, "use --roles to set what a machine does"},
		{[]string{"USE_HOST_NGINX"}, "the installer detects nginx, and offers to run behind it"},
		{[]string{"NGINX_CLIENT_MAX_BODY_SIZE"}, "no longer needed; uploads can be up to 10 GB"},
		{[]string{"ADMIN_PORT"}, "the dashboard no longer has its own port; add /admin/ to the workshop's web address to open it"},
		{[]string{"DEBUG", "VERBOSE_LOGS", "QM_LOG_LEVEL"}, "use COMFYUME_LOG_LEVEL to control logging"},
		{[]string{"SERVERLESS_*"}, "serverless containers now run the agent directly; see deploy/guide/gpu.md"},
		{[]string{"R2_*"}, "backups must be set up again; see deploy/guide/backup.md"},
		{[]string{"HF_HOME"}, "this version has no equivalent setting"},
		{[]string{"NTFY_TOPIC"}, "use COMFYUME_NOTIFY=ntfy://ntfy.sh/TOPIC instead"},
		{[]string{"WORKER_*", "LOCAL_GPU_DEVICE"}, "the agent on each GPU machine manages its GPUs automatically; see deploy/guide/gpu.md"},
		{[]string{"ENABLE_VRAM_MONITORING", "VRAM_*"}, "GPU memory is always monitored"},
		{[]string{"ENV_VERSION", "ENV_DATE", "ENV_FILE_PATH", "PROJECT_NAME"}, "this setting only applied to the old installation"},
	}
}

// EnvFile is what belongs into this node's env file; what belongs to GPU machines
// stands in it as comments. It holds secrets.
func (e *Env) EnvFile() ([]byte, error) {
	rows := slices.DeleteFunc(slices.Clone(e.Keys), func(k Key) bool { return k.Setting == "" })
	slices.SortStableFunc(rows, func(a, b Key) int {
		return cmp.Or(cmp.Compare(btoi(a.GPU), btoi(b.GPU)), cmp.Compare(a.Setting, b.Setting))
	})
	var out bytes.Buffer
	out.WriteString("# Settings converted from the old .env by comfyume-agent import v1. Keep this file secret.\n# To use them, start the agent with --env-file set to this file.\n")
	gpu := false
	for _, k := range rows {
		if strings.ContainsAny(k.text, "'\n\r") || strings.HasSuffix(k.text, `\`) {
			return nil, cluster.Errorf(cluster.Invalid, "%s cannot be written to the --write-env file because its value contains a quotation mark or line break, or ends in a backslash; remove it from the old .env, import again, then set %s manually", k.Key, k.Setting)
		}
		if k.GPU && !gpu {
			gpu = true
			out.WriteString("# On GPU machines:\n")
		}
		if k.GPU {
			out.WriteString("# ")
		}
		fmt.Fprintf(&out, "%s='%s'\n", k.Setting, k.text)
	}
	return out.Bytes(), nil
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
