package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/roles/backup"
)

// Shape says how a setting's text is read.
type Shape string

// The shapes.
const (
	Text     Shape = "text"
	Path     Shape = "path"     // made absolute
	Switch   Shape = "switch"   // true or false; a flag without a value is true
	Number   Shape = "number"   // a whole number, not negative
	Duration Shape = "duration" // 30s, 2m
	Size     Shape = "size"     // 64MiB, 10GB
	List     Shape = "list"     // separated by commas; the flag may be repeated
)

// Setting is one row of the table: a flag, an environment key, a default and a
// sentence. Everything about it (parsing, usage, `config show`) comes from here.
type Setting struct {
	Name    string   // the flag without its dashes
	Env     string   // the environment key
	Shape   Shape    //
	Default string   // as text; "" = nothing
	Help    string   // one sentence
	Group   string   // heading in the usage
	Secret  bool     // never a flag, never shown; also read from the file that Env_FILE names
	Words   []string // the only allowed texts, if not empty
	Was     string   // Name until the last release; it works in this one, see renamed.go
}

// The groups, in the order of the usage.
const (
	groupNode     = "This node"
	groupSwarm    = "The other nodes"
	groupDoor     = "The web address (gateway)"
	groupPeople   = "People"
	groupFrontend = "ComfyUI frontend and templates"
	GroupGPU      = "GPU"
	groupKeep     = "Backups"
	groupLog      = "Logs and messages"
)

// The redirect's words: no listener at all, and the default beside a gateway on 443.
const (
	RedirectOff     = "off"
	DefaultRedirect = ":80"
)

// EnvPrefix begins every key of ours but the old names; a key that begins so
// and is not in the table is an error.
const EnvPrefix = "COMFYUME_"

// TokenKey is a participant's token, for the command connect; an agent passes over it.
const TokenKey = EnvPrefix + "TOKEN"

// Settings is the one table. Keys of participants (USER_CREDENTIALS_USERnnn)
// are a family and stand in values.go.
func Settings() []Setting {
	rows := []Setting{
		{Name: "roles", Shape: List, Group: groupNode, Help: "What this node does: gateway, queue, gpu, separated by commas. With --dev: all three."},
		{Name: "dev", Shape: Switch, Default: "false", Group: groupNode, Help: "A whole workshop on this machine alone: no other nodes, and sketch (a small ComfyUI on the CPU) unless --comfyui-url names a real one."},
		{Name: "state-dir", Shape: Path, Default: DefaultStateDir(), Group: groupNode, Help: "Folder for everything that must survive a restart. One agent per folder."},
		{Name: "hostname", Shape: Text, Group: groupNode, Help: "Name of this node on pages. Default: the machine's own."},
		{Name: "site-listen", Shape: Text, Default: "127.0.0.1:7180", Group: groupNode, Help: "Where this node's own site listens; the next free port when the default is taken."},
		// Recovery kits of 2026 have COMFYUME_KEEP and COMFYUME_KEEP_CA: those old names stay.
		{Name: "backup-to", Was: "keep", Shape: List, Group: groupKeep, Help: "Where backups of the whole workshop go: dir:/mnt/backup (a folder on another disk or machine), s3:https://ACCOUNT.eu.r2.cloudflarestorage.com/BUCKET, or several. Prepare them once: comfyume-agent backup init."},
		{Name: "backup-every", Was: "keep-every", Shape: Duration, Default: "5m", Group: groupKeep, Help: "How often a backup is made when something has changed."},
		{Name: "backup-key-id", Env: "R2_ACCESS_KEY_ID", Shape: Text, Secret: true, Group: groupKeep, Help: "Access key of the buckets."},
		{Name: "backup-key-secret", Env: "R2_SECRET_ACCESS_KEY", Shape: Text, Secret: true, Group: groupKeep, Help: "Secret of that key."},
		{Name: "backup-ca", Was: "keep-ca", Shape: Path, Group: groupKeep, Help: "PEM file with the authority behind an S3 server's certificate, if the system does not know it."},
		{Name: "backup-legacy", Was: "keep-legacy", Shape: List, Default: strings.Join(backup.LegacyBuckets(), ","), Group: groupKeep, Help: "Buckets that are left as they are and never written to."},
		{Name: "drill-every", Shape: Duration, Default: "24h", Group: groupKeep, Help: "How often a restore is proven by restoring into an empty folder; needs the recovery key."},
		{Name: "recovery-key", Shape: Text, Secret: true, Group: groupKeep, Help: "Key of the recovery kit, for drills on schedule and for a restore."},
		{Name: "retain-outputs", Shape: Duration, Group: groupNode, Help: "On gateway nodes: how long results are kept, e.g. 720h. Default: for ever. Use the same on all of them."},
		{Name: "retain-temp", Shape: Duration, Default: "24h", Group: groupNode, Help: "On gateway nodes: how long previews and other temporary pictures are kept."},
		{Name: "retain-trash", Shape: Duration, Default: "24h", Group: groupNode, Help: "On gateway nodes: how long files that nothing uses any more stay in the trash."},
		{Name: "retain-damaged", Shape: Duration, Default: "720h", Group: groupNode, Help: "On gateway nodes: how long a damaged file is kept after a good copy has replaced it."},
		{Name: "grace", Shape: Duration, Default: "30s", Group: groupNode, Help: "How long stopping may take."},
		{Name: "env-file", Shape: Path, Group: groupNode, Help: "File of KEY=value lines. The environment wins over it. Keys of other software in it are ignored."},

		{Name: "network", Shape: Text, Default: netTailnet, Words: []string{netTailnet, NetLoopback}, Group: groupSwarm, Help: "How the nodes reach each other: tailnet, or loopback for several agents on one machine. With --dev there are no others."},
		{Name: "loopback-dir", Shape: Path, Default: DefaultLoopbackDir(), Group: groupSwarm, Help: "With --network=loopback: the folder in which the agents of one workshop on this machine find each other."},
		{Name: "voter", Shape: Text, Default: "auto", Words: []string{"auto", "always", "never"}, Group: groupSwarm, Help: "Whether this node may vote for the leader: auto (a steady Linux machine that runs no GPU jobs), always or never. Only nodes with the role queue vote."},
		{Name: "form", Shape: Switch, Default: "false", Group: groupSwarm, Help: "Form the workshop now although a node that may hold its data does not answer. Only for the first start, and only if you know that the node has no data."},
		{Name: "raft-profile", Shape: Text, Default: "wan", Words: []string{"wan", "site"}, Group: groupSwarm, Help: "How soon a silent leader is replaced: wan (1 s) or site (0.5 s, for machines in one place). The same on every node."},
		{Name: "control-url", Shape: Text, Group: groupSwarm, Help: "Address of the tailnet's coordination server, if it is not Tailscale's own."},
		{Name: "admin-login", Shape: List, Group: groupSwarm, Help: "Tailnet sign-in names whose owners may use the dashboard on the node's tailnet address, e.g. me@example.com."},
		{Name: "ts-authkey", Shape: Text, Secret: true, Group: groupSwarm, Help: "Key with which this node joins the tailnet. Without one a link to open is printed."},
		{Name: "ts-client-secret", Shape: Text, Secret: true, Group: groupSwarm, Help: "OAuth client secret of the tailnet: joins this node, and mints keys for node invite."},

		{Name: "gateway-listen", Shape: Text, Default: ":443", Group: groupDoor, Help: "Where participants' browsers come in. With --dev or --network=loopback the default is " + devGatewayListen + "."},
		{Name: "domain", Env: "DOMAIN", Shape: Text, Group: groupDoor, Help: "The workshop's web address, e.g. comfy.example.net: the certificate must be for it, and sign-in links begin with it."},
		{Name: "web-names", Shape: List, Group: groupDoor, Help: "More names under which browsers may open this node's pages, e.g. studio.lan. The machine's own name, its IP addresses, --domain and the certificate's names always work; requests for any other name are refused."},
		{Name: "tls-cert", Env: "SSL_CERT_PATH", Shape: Path, Group: groupDoor, Help: "PEM file of the web address's certificate with its chain. It and the key are read again when they change. Without one the gateway speaks plain HTTP."},
		{Name: "tls-key", Env: "SSL_KEY_PATH", Shape: Path, Group: groupDoor, Help: "PEM file of the certificate's private key."},
		{Name: "redirect-listen", Shape: Text, Group: groupDoor, Help: "Where browsers that come over plain HTTP are redirected to HTTPS; off = nowhere. Default: " + DefaultRedirect + " if there is a certificate and the gateway listens on port 443."},
		{Name: "max-queue-depth", Shape: Number, Default: "2000", Group: groupDoor, Help: "Most jobs that may wait; more are refused. 0 = no limit."},
		{Name: "max-body", Shape: Size, Default: "64MiB", Group: groupDoor, Help: "Largest request body, except for uploads."},

		{Name: "num-users", Shape: Number, Default: "20", Group: groupPeople, Help: "How many accounts to make when none are given."},
		{Name: "user-prefix", Shape: Text, Default: "user", Group: groupPeople, Help: "Made accounts are called PREFIX001, PREFIX002 and so on."},
		{Name: "htpasswd", Shape: Path, Group: groupPeople, Help: "File of NAME:HASH lines (as htpasswd makes them) with the participants."},
		{Name: "admin-username", Env: "ADMIN_USERNAME", Shape: Text, Default: "admin", Group: groupPeople, Help: "The instructor's sign-in name."},
		{Name: "admin-password", Env: "ADMIN_PASSWORD", Shape: Text, Secret: true, Group: groupPeople, Help: "The instructor's password. Default: made once and kept in the state folder."},

		{Name: "frontend-version", Shape: Text, Default: "1.58.1", Group: groupFrontend, Help: "Version of the stock ComfyUI frontend that participants get: any of the package index."},
		{Name: "frontend-wheel", Shape: Path, Group: groupFrontend, Help: "Local file of the frontend's Python wheel; nothing is fetched then."},
		{Name: "wheel-dir", Shape: Path, Group: groupFrontend, Help: "Folder in which wheels are looked for before any is fetched; the binary's own folder and its wheels/ are looked in as well."},
		{Name: "frontend-sha256", Shape: Text, Group: groupFrontend, Help: "Digest that the wheel must have. Default: the one known for this version; another version keeps the one that it has when it is first used here."},
		{Name: "frontend-online", Shape: Switch, Default: "false", Group: groupFrontend, Help: "Let participants' pages talk to other sites. Signing in at Comfy.org, for API nodes, needs it; the frontend then also asks there for news and tells how it is used."},
		{Name: "package-index", Shape: Text, Group: groupFrontend, Help: "Address of a Python package index (simple API) to fetch the wheel from. Default: the machine's own pip is asked."},
		{Name: "templates", Shape: Path, Group: groupFrontend, Help: "Folder of workshop workflows (*.json) that every participant sees, at every gateway. What is put there, changed or removed shows within seconds."},
		{Name: "node-docs", Shape: Switch, Default: "true", Group: groupFrontend, Help: "Serve ComfyUI's own pages about its nodes (27 MB, fetched in the background like the frontend's wheel)."},
		{Name: "official-templates", Shape: Switch, Default: "false", Group: groupFrontend, Help: "Also serve ComfyUI's own templates with their pictures (530 MB, fetched in the background). The workshop's own come first."},
		{Name: "node-web", Shape: List, Group: groupFrontend, Help: "Packs of custom nodes (by folder name) whose scripts may run in every participant's page without asking you first; * = all. Default: none; see pack ls."},
		{Name: "default-template", Shape: Text, Group: groupFrontend, Help: "The workflow that opens on a participant's first visit."},

		{Name: "comfyui-url", Shape: List, Group: GroupGPU, Help: "Address of a running ComfyUI, e.g. http://127.0.0.1:8188; several by commas or by repeating the flag; sketch stands for our own small one on the CPU."},
		{Name: "comfyui-dir", Shape: Path, Group: GroupGPU, Help: "Folder of a ComfyUI (with its main.py) to start here: one process per GPU, looked after by the agent, reached from this machine only."},
		{Name: "workers-per-gpu", Shape: Number, Default: "1", Group: GroupGPU, Help: "How many ComfyUI processes share a GPU, 1 to 3."},
		{Name: "comfyui-port", Shape: Number, Default: "8188", Group: GroupGPU, Help: "Port of the first ComfyUI that is started; the others take the next free ones."},
		{Name: "comfyui-python", Shape: Text, Group: GroupGPU, Help: "Python that runs ComfyUI. Default: .venv or venv in its folder, else python3."},
		{Name: "comfyui-args", Shape: Text, Group: GroupGPU, Help: "More arguments for ComfyUI, separated by spaces, e.g. --comfyui-args=\"--cpu --lowvram\"."},
		{Name: "comfyui-user", Shape: Text, Group: GroupGPU, Help: "OS user that runs all ComfyUIs of this machine. Default: each has one of its own if the agent runs as root, else the agent's."},
		{Name: "comfyui-env", Shape: List, Group: GroupGPU, Help: "Names of environment variables that ComfyUI gets besides harmless ones such as PATH and CUDA_..., e.g. HF_TOKEN. Every workflow can read them."},
		{Name: "comfyui-version", Shape: Text, Group: GroupGPU, Help: "Release of ComfyUI that the agent installs and starts, e.g. 0.29.0. With --comfyui-dir or --comfyui-url: the version that this ComfyUI must have to get jobs."},
		{Name: "comfyui-source", Shape: Text, Default: "https://github.com/Comfy-Org/ComfyUI", Group: GroupGPU, Help: "Git repository from which ComfyUI is installed."},
		{Name: "share", Shape: Path, Group: GroupGPU, Help: "Where a volume is mounted that outlives this machine. ComfyUI waits for it. Models and what was installed are kept there for the next machine."},
		{Name: "pack-registry", Shape: Text, Default: "https://raw.githubusercontent.com/Comfy-Org/ComfyUI-Manager/main/extension-node-map.json", Group: GroupGPU, Help: "On queue nodes: the list in which packs of custom nodes are looked up."},
		{Name: "verda-client-id", Shape: Text, Secret: true, Group: GroupGPU, Help: "On queue nodes: client of Verda's API, from which prices are read."},
		{Name: "verda-client-secret", Shape: Text, Secret: true, Group: GroupGPU, Help: "Secret of that client."},
		{Name: "models-dir", Shape: List, Group: GroupGPU, Help: "Folders with models (checkpoints/, loras/ and so on) that this machine's ComfyUIs read, separated by commas. Models are fetched into the first that has room."},
		{Name: "hf-token", Env: "HF_TOKEN", Shape: Text, Secret: true, Group: GroupGPU, Help: "Token for gated models at Hugging Face."},
		{Name: "civitai-token", Env: "CIVITAI_TOKEN", Shape: Text, Secret: true, Group: GroupGPU, Help: "Token for models at Civitai."},
		{Name: "gpu-price", Shape: Text, Group: GroupGPU, Help: "What this machine costs an hour, with its currency, e.g. --gpu-price=\"0.70 EUR\"."},
		{Name: "idle-after", Shape: Duration, Default: "30m", Group: GroupGPU, Help: "After this time without a job a machine with a price counts as idle, and --idle-hook runs."},
		{Name: "idle-hook", Shape: Text, Group: GroupGPU, Help: "Command (sh -c) for an idle machine, e.g. \"shutdown -h now\". Nothing is ever ended or deleted without one."},
		{Name: "dead-man-after", Shape: Duration, Default: "15m", Group: GroupGPU, Help: "After this time without contact to the workshop --dead-man-hook runs."},
		{Name: "dead-man-hook", Shape: Text, Group: GroupGPU, Help: "Command (sh -c) for a machine that has lost the workshop."},
		{Name: "spot-notice", Shape: Text, Group: GroupGPU, Help: "Where the provider announces that it takes the machine back: a file that appears, or an address that answers 200. Its jobs then go back to the queue at once."},
		{Name: "probe-listen", Shape: Text, Group: GroupGPU, Help: "In a serverless container: where the platform's probe is answered (GET /), and where a request stays open while this replica works (POST /work)."},
		{Name: "wake", Shape: Text, Group: GroupGPU, Help: "On a queue node: address of a serverless platform's /work, which gets one open request per wanted replica while there are jobs, or a command that starts COMFYUME_REPLICAS machines."},
		{Name: "wake-replicas", Shape: Number, Default: "1", Group: GroupGPU, Help: "How many replicas --wake asks for at most."},
		{Name: "wake-token", Shape: Text, Secret: true, Group: GroupGPU, Help: "Key that the platform asks for, sent as a Bearer token."},
		{Name: "no-progress", Shape: Duration, Default: "10m", Group: GroupGPU, Help: "How long a running job may show no progress before it is stopped and ComfyUI restarted; four times as long while the GPU is busy."},

		{Name: "notify", Shape: List, Group: groupLog, Help: "Where this node reports what needs a person: https://HOST/PATH (a webhook), ntfy://ntfy.sh/TOPIC, smtp://NAME:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS."},
		{Name: "notify-secret", Shape: Text, Secret: true, Group: groupLog, Help: "Key with which webhooks are signed."},
		{Name: "notify-after", Shape: Duration, Default: "2m", Group: groupLog, Help: "How long a problem must last, or be over, before it is reported."},
		{Name: "log-level", Shape: Text, Default: "info", Words: []string{"debug", "info", "warn", "error"}, Group: groupLog, Help: "The least that is logged: debug, info, warn or error."},
		{Name: "log-format", Shape: Text, Default: "auto", Words: []string{"auto", "text", "json"}, Group: groupLog, Help: "auto (text, in colour on a terminal), text or json."},
	}
	for i := range rows {
		if rows[i].Env == "" {
			rows[i].Env = envKey(rows[i].Name)
		}
	}
	return rows
}

// The defaults of a workshop on one machine.
const (
	devGatewayListen = "127.0.0.1:8800"
	devRoles         = "queue,gateway,gpu"
)

// The networks.
const (
	netTailnet  = "tailnet"
	NetLoopback = "loopback"
)

// DefaultLoopbackDir is where the agents of one user on one machine find each other.
func DefaultLoopbackDir() string {
	if d := os.Getenv("XDG_RUNTIME_DIR"); filepath.IsAbs(d) {
		return filepath.Join(d, "comfyume")
	}
	return filepath.Join(os.TempDir(), fmt.Sprintf("comfyume-%d", os.Getuid()))
}

// DefaultStateDir is where the state is kept when nobody says: the folder that
// systemd made for us, the system's for root, else the user's own.
func DefaultStateDir() string {
	if d := os.Getenv("STATE_DIRECTORY"); filepath.IsAbs(d) && !strings.Contains(d, ":") {
		return d
	}
	if os.Geteuid() == 0 {
		return "/var/lib/comfyume"
	}
	if d := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(d) {
		return filepath.Join(d, "comfyume")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "comfyume-state"
	}
	return filepath.Join(home, ".local", "state", "comfyume")
}

// Nearest is the word of all with the fewest edits to w.
func Nearest(w string, all []string) string {
	best, found := len(w)+1, ""
	for _, a := range all {
		if d := EditDistance(w, a); d < best {
			best, found = d, a
		}
	}
	return found
}

// EditDistance is the Levenshtein distance of two ASCII words.
func EditDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
