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
	groupNode     = "This machine"
	groupSwarm    = "Network and replication"
	groupDoor     = "Web address (gateway)"
	groupPeople   = "Accounts"
	groupFrontend = "ComfyUI frontend and templates"
	GroupGPU      = "GPU"
	groupKeep     = "Backups"
	groupLog      = "Logs and notifications"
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
		{Name: "roles", Shape: List, Group: groupNode, Help: "Comma-separated list of this machine's roles: gateway, queue, gpu or backup. With --dev, the default is gateway, queue and gpu."},
		{Name: "dev", Shape: Switch, Default: "false", Group: groupNode, Help: "Run a complete workshop on a single machine. Uses sketch, a built-in CPU simulator of ComfyUI, unless you configure a real ComfyUI."},
		{Name: "state-dir", Shape: Path, Default: DefaultStateDir(), Group: groupNode, Help: "Folder for the agent's persistent data. Each agent needs its own."},
		{Name: "hostname", Shape: Text, Group: groupNode, Help: "Display name of this machine. Default: its host name."},
		{Name: "site-listen", Shape: Text, Default: "127.0.0.1:7180", Group: groupNode, Help: "Address of this machine's local dashboard and admin API. If the default port is in use, the next free port is chosen."},
		// Recovery kits of 2026 have COMFYUME_KEEP and COMFYUME_KEEP_CA: those old names stay.
		{Name: "backup-to", Was: "keep", Shape: List, Group: groupKeep, Help: "One or more backup targets: dir:/mnt/backup (a folder on another disk or machine) or s3:https://ACCOUNT.eu.r2.cloudflarestorage.com/BUCKET. Initialise them once with 'comfyume-agent backup init'. Takes precedence over the Connections page."},
		{Name: "backup-folder", Shape: Path, Group: groupKeep, Help: "Folder that the installed service is allowed to write to, so that you can choose it for backups on the Connections page."},
		{Name: "backup-every", Was: "keep-every", Shape: Duration, Default: "5m", Group: groupKeep, Help: "How often to back up, if anything has changed."},
		{Name: "backup-key-id", Env: "R2_ACCESS_KEY_ID", Shape: Text, Secret: true, Group: groupKeep, Help: "Access key ID for the backup buckets."},
		{Name: "backup-key-secret", Env: "R2_SECRET_ACCESS_KEY", Shape: Text, Secret: true, Group: groupKeep, Help: "Secret access key for the backup buckets."},
		{Name: "backup-ca", Was: "keep-ca", Shape: Path, Group: groupKeep, Help: "PEM file with the certificate authority for the S3 server, if the system does not already trust it."},
		{Name: "backup-legacy", Was: "keep-legacy", Shape: List, Default: strings.Join(backup.LegacyBuckets(), ","), Group: groupKeep, Help: "Buckets used by an earlier installation. Backups are never written to them."},
		{Name: "verify-every", Shape: Duration, Default: "168h", Group: groupKeep, Help: "How often each backed-up file is verified in the background. 0 turns this off."},
		{Name: "drill-every", Shape: Duration, Default: "144h", Group: groupKeep, Help: "How often to test a restore by reading the whole backup. Requires the recovery key."},
		{Name: "recovery-key", Shape: Text, Secret: true, Group: groupKeep, Help: "The key from the recovery kit, used for restores and scheduled restore drills."},
		{Name: "offload-files", Shape: Switch, Default: "false", Group: groupKeep, Help: "When the disk is 75% full, move the least recently used large files to the backup bucket, which then holds their only copy. Use the same value on every server."},
		{Name: "retain-outputs", Shape: Duration, Group: groupNode, Help: "How long gateways keep results, e.g. 720h. Use the same value on every gateway. Default: forever."},
		{Name: "retain-temp", Shape: Duration, Default: "24h", Group: groupNode, Help: "How long gateways keep previews, other temporary images and deleted takes."},
		{Name: "retain-trash", Shape: Duration, Default: "24h", Group: groupNode, Help: "How long gateways keep files in the trash before deleting them permanently."},
		{Name: "retain-damaged", Shape: Duration, Default: "720h", Group: groupNode, Help: "How long gateways keep a corrupt file after replacing it with a valid copy."},
		{Name: "grace", Shape: Duration, Default: "30s", Group: groupNode, Help: "Maximum time allowed for a graceful shutdown."},
		{Name: "env-file", Shape: Path, Group: groupNode, Help: "File of KEY=value settings. Environment variables take precedence. Other variables in the file are added to the agent's environment and can be passed on to ComfyUI, hooks and uv."},

		{Name: "network", Shape: Text, Default: netTailnet, Words: []string{netTailnet, NetLoopback}, Group: groupSwarm, Help: "How machines connect to each other: tailnet, or loopback for several agents on one machine. Not used with --dev."},
		{Name: "loopback-dir", Shape: Path, Default: DefaultLoopbackDir(), Group: groupSwarm, Help: "With --network=loopback, the folder that a workshop's agents use to discover each other."},
		{Name: "voter", Shape: Text, Default: "auto", Words: []string{"auto", "always", "never"}, Group: groupSwarm, Help: "Whether this server votes in leader elections: auto (votes if it is a stable Linux machine that does not run GPU jobs), always or never. Only servers with the queue role can vote."},
		{Name: "form", Shape: Switch, Default: "false", Group: groupSwarm, Help: "Create the workshop even if an unreachable server might already have workshop data. Use only on first start, and only if you are sure the unreachable server has no data."},
		{Name: "raft-profile", Shape: Text, Default: "wan", Words: []string{"wan", "site"}, Group: groupSwarm, Help: "How quickly an unresponsive leader is replaced: wan (1 s), or site (0.5 s) for servers in one location. Use the same value on every machine."},
		{Name: "control-url", Shape: Text, Group: groupSwarm, Help: "URL of the tailnet's coordination server, if you do not use Tailscale's."},
		{Name: "tailnet-port", Shape: Number, Default: "0", Group: groupSwarm, Help: "UDP port for tailnet traffic. Open it in a server's firewall so that machines behind strict NAT can connect directly. 0 chooses a free port."},
		{Name: "admin-login", Shape: List, Group: groupSwarm, Help: "Tailnet logins allowed to use the dashboard at this machine's tailnet address, e.g. me@example.com."},
		{Name: "ts-authkey", Shape: Text, Secret: true, Group: groupSwarm, Help: "Tailscale auth key for joining the tailnet. Without one, the agent prints a Tailscale login link."},
		{Name: "ts-client-secret", Shape: Text, Secret: true, Group: groupSwarm, Help: "Tailscale OAuth client secret, used to join the tailnet and to create keys for 'node invite'."},

		{Name: "gateway-listen", Shape: Text, Default: ":443", Group: groupDoor, Help: "Address that participants' browsers connect to. With --dev or --network=loopback, the default is " + devGatewayListen + "."},
		{Name: "domain", Env: "DOMAIN", Shape: Text, Group: groupDoor, Help: "The workshop's domain name, e.g. comfy.example.net. It is used in sign-in links and must match the certificate."},
		{Name: "web-names", Shape: List, Group: groupDoor, Help: "Additional host names this machine accepts, e.g. studio.lan. The machine's own host name and IP addresses, --domain and the names in the certificate are always accepted. All other names are rejected."},
		{Name: "tls-cert", Env: "SSL_CERT_PATH", Shape: Path, Group: groupDoor, Help: "PEM file with the TLS certificate and its chain. The certificate and key are reloaded when they change. Without a certificate, the gateway serves plain HTTP."},
		{Name: "tls-key", Env: "SSL_KEY_PATH", Shape: Path, Group: groupDoor, Help: "PEM file with the certificate's private key."},
		{Name: "acme-accept-terms", Shape: Switch, Default: "false", Group: groupDoor, Help: "Accept the certificate authority's terms (https://letsencrypt.org/repository/), and get and renew a certificate for --domain automatically. --tls-cert takes precedence."},
		{Name: "acme-email", Shape: Text, Group: groupDoor, Help: "Contact address for a new account with the certificate authority (optional)."},
		{Name: "acme-directory", Shape: Text, Default: letsEncrypt, Group: groupDoor, Help: "ACME directory of the certificate authority."},
		{Name: "disable-bbr", Shape: Switch, Default: "false", Group: groupDoor, Help: "Don't switch to BBR congestion control for video (Linux only). Video starts more slowly far from the server."},
		{Name: "disable-http2", Shape: Switch, Default: "false", Group: groupDoor, Help: "Serve only HTTP/1.1 over TLS. Pages load more slowly; use it if a firewall or client has trouble with HTTP/2."},
		{Name: "redirect-listen", Shape: Text, Group: groupDoor, Help: "Address that redirects HTTP requests to HTTPS, or off to disable redirects. Default: " + DefaultRedirect + " if there is a certificate and the gateway listens on port 443."},
		{Name: "max-queue-depth", Shape: Number, Default: "2000", Group: groupDoor, Help: "Maximum number of waiting jobs; further jobs are rejected. 0 means no limit."},
		{Name: "max-body", Shape: Size, Default: "64MiB", Group: groupDoor, Help: "Maximum request body size, excluding uploads."},

		{Name: "num-users", Shape: Number, Default: "20", Group: groupPeople, Help: "Number of participant accounts to create if none are configured."},
		{Name: "user-prefix", Shape: Text, Default: "user", Group: groupPeople, Help: "Prefix for generated usernames: PREFIX001, PREFIX002 and so on."},
		{Name: "htpasswd", Shape: Path, Group: groupPeople, Help: "File of participant accounts in htpasswd format (NAME:HASH)."},
		{Name: "admin-username", Env: "ADMIN_USERNAME", Shape: Text, Default: "admin", Group: groupPeople, Help: "The instructor's username."},
		{Name: "admin-password", Env: "ADMIN_PASSWORD", Shape: Text, Secret: true, Group: groupPeople, Help: "The instructor's password. Default: generated on first start and saved in the state folder."},

		{Name: "frontend-version", Shape: Text, Default: "1.62.3", Group: groupFrontend, Help: "Version of the ComfyUI frontend to serve to participants. Any version in the package index works. If you set this, the frontend can't be changed on the dashboard."},
		{Name: "frontend-wheel", Shape: Path, Group: groupFrontend, Help: "Path to a local copy of the frontend's Python wheel, used instead of downloading it."},
		{Name: "wheel-dir", Shape: Path, Group: groupFrontend, Help: "Folder to search for wheels before downloading them. The binary's folder and its wheels/ subfolder are also searched."},
		{Name: "frontend-sha256", Shape: Text, Group: groupFrontend, Help: "Expected SHA-256 checksum of the frontend wheel. If not set, the default version is checked against a built-in checksum, and other versions against their first download."},
		{Name: "frontend-online", Shape: Switch, Default: "false", Group: groupFrontend, Help: "Allow the frontend to contact external websites. Required for ComfyUI's own Comfy.org sign-in; also enables the frontend's news and usage reporting."},
		{Name: "package-index", Shape: Text, Group: groupFrontend, Help: "URL of a Python package index (simple API) to download wheels from. Default: use this machine's pip, or pypi.org if pip is not installed."},
		{Name: "templates", Shape: Path, Group: groupFrontend, Help: "Folder of template workflows (*.json) shown to every participant on every gateway. Changes appear within seconds."},
		{Name: "node-docs", Shape: Switch, Default: "true", Group: groupFrontend, Help: "Serve ComfyUI's node documentation (27 MB, downloaded in the background)."},
		{Name: "official-templates", Shape: Switch, Default: "false", Group: groupFrontend, Help: "Also serve ComfyUI's official templates and their thumbnails (720 MB, downloaded in the background). The workshop's templates are listed first."},
		{Name: "node-web", Shape: List, Group: groupFrontend, Help: "Node packs (by folder name) whose scripts can run in participants' browsers without your approval, or * for all. See 'pack ls'. Default: none."},
		{Name: "default-template", Shape: Text, Group: groupFrontend, Help: "The template that opens on a participant's first visit."},

		{Name: "comfyui-url", Shape: List, Group: GroupGPU, Help: "URL of a running ComfyUI, e.g. http://127.0.0.1:8188, or sketch for the built-in CPU simulator. For multiple URLs, separate them with commas or repeat the flag."},
		{Name: "comfyui-dir", Shape: Path, Group: GroupGPU, Help: "Folder of a ComfyUI installation (containing main.py). The agent starts and supervises one process per GPU, reachable only from this machine."},
		{Name: "workers-per-gpu", Shape: Number, Default: "1", Group: GroupGPU, Help: "Number of ComfyUI processes per GPU, from 1 to 3."},
		{Name: "paid-workers", Shape: Number, Default: "0", Group: GroupGPU, Help: "Run only jobs that call a paid service, on the CPU, with at most this many ComfyUI processes (1 to 20; fewer if memory is short). Set by the script from 'node invite --paid-services'."},
		{Name: "paid-pass", Shape: Text, Secret: true, Group: GroupGPU, Help: "Proof that this machine was invited for paid services. Set by the same script."},
		{Name: "comfyui-port", Shape: Number, Default: "8188", Group: GroupGPU, Help: "Port for the first ComfyUI process. Further processes use the next free ports."},
		{Name: "comfyui-python", Shape: Text, Group: GroupGPU, Help: "Python interpreter for ComfyUI. Default: .venv or venv in the ComfyUI folder, otherwise python3."},
		{Name: "comfyui-args", Shape: Text, Group: GroupGPU, Help: "Extra ComfyUI arguments, separated by spaces, e.g. --comfyui-args=\"--cpu --lowvram\"."},
		{Name: "comfyui-user", Shape: Text, Group: GroupGPU, Help: "OS user for all ComfyUI processes on this machine. Default: a separate user per process if the agent runs as root, otherwise the agent's user."},
		{Name: "comfyui-memory", Shape: Text, Default: "auto", Group: GroupGPU, Help: "Combined RAM limit for this machine's ComfyUI processes (Linux): a size such as 48GiB, none, or auto (all RAM except a reserve for the agent). If it is exceeded, the largest process is restarted."},
		{Name: "comfyui-landlock", Shape: Switch, Default: "true", Group: GroupGPU, Help: "Use Linux's Landlock sandbox, if available, to stop jobs from opening other participants' files. Turn it off only if it blocks a GPU driver or node pack. Without it, a workflow can read those files by absolute path."},
		{Name: "comfyui-env", Shape: List, Group: GroupGPU, Help: "Extra environment variables to pass to ComfyUI, e.g. HF_TOKEN. Any workflow can read them. Safe variables such as PATH and CUDA_... are always passed."},
		{Name: "comfyui-version", Shape: Text, Group: GroupGPU, Help: "ComfyUI version to install and start, e.g. 0.50.0. The default (latest) uses the workshop's pinned version, or the newest release if the workshop is new. With --comfyui-dir or --comfyui-url, ComfyUI must be running the specified version to receive jobs."},
		{Name: "comfyui-source", Shape: Text, Default: "https://github.com/Comfy-Org/ComfyUI", Group: GroupGPU, Help: "Git repository to install ComfyUI from."},
		{Name: "share", Shape: Path, Group: GroupGPU, Help: "Mount point of a shared volume that stores models and installed software for other machines to reuse. ComfyUI does not start until the volume is mounted."},
		{Name: "pack-registry", Shape: Text, Default: "https://raw.githubusercontent.com/Comfy-Org/ComfyUI-Manager/main/extension-node-map.json", Group: GroupGPU, Help: "URL of the registry where queue servers look up node packs."},
		{Name: "verda-client-id", Shape: Text, Secret: true, Group: GroupGPU, Help: "Verda API client ID, used by queue servers to read prices and to rent machines."},
		{Name: "verda-client-secret", Shape: Text, Secret: true, Group: GroupGPU, Help: "Verda API client secret."},
		{Name: "verda-url", Shape: Text, Default: "https://api.verda.com/v1", Group: GroupGPU, Help: "Address of Verda's API. Change it only to use a proxy or a mock."},
		{Name: "models-dir", Shape: List, Group: GroupGPU, Help: "Comma-separated model folders (containing checkpoints/, loras/ and so on). Downloads go to the first folder with enough space."},
		{Name: "hf-token", Env: "HF_TOKEN", Shape: Text, Secret: true, Group: GroupGPU, Help: "Hugging Face token for gated models. On a queue server, it takes precedence over the Connections page. GPU machines don't need it."},
		{Name: "civitai-token", Env: "CIVITAI_TOKEN", Shape: Text, Secret: true, Group: GroupGPU, Help: "Civitai API key, used like HF_TOKEN."},
		{Name: "huggingface-url", Shape: Text, Group: GroupGPU, Help: "Address of a mirror or mock that replaces Hugging Face for the workshop's models, and receives its token. Set it on queue servers."},
		{Name: "civitai-url", Shape: Text, Group: GroupGPU, Help: "Address of a mirror or mock that replaces Civitai in the same way."},
		{Name: "gpu-price", Shape: Text, Group: GroupGPU, Help: "Hourly price of this machine, with its currency, e.g. --gpu-price=\"0.70 EUR\"."},
		{Name: "idle-after", Shape: Duration, Default: "30m", Group: GroupGPU, Help: "How long a GPU machine can go without a job before running its shutdown command (--idle-hook). The machine stays on if a scheduled class or overnight render needs it."},
		{Name: "idle-hook", Shape: Text, Group: GroupGPU, Help: "Shutdown command (run with sh -c) for an idle machine. Without one, an idle machine keeps running. Verda and some other providers keep billing until a machine is deleted."},
		{Name: "dead-man-after", Shape: Duration, Default: "15m", Group: GroupGPU, Help: "How long this machine can be out of contact with the workshop before it runs --dead-man-hook."},
		{Name: "dead-man-hook", Shape: Text, Group: GroupGPU, Help: "Command to run (with sh -c) when this machine has lost contact with the workshop."},
		{Name: "spot-notice", Shape: Text, Group: GroupGPU, Help: "File or URL to watch for the provider's spot termination notice. When the file appears or the URL returns 200, running jobs are requeued immediately."},
		{Name: "probe-listen", Shape: Text, Group: GroupGPU, Help: "Address to listen on in a serverless container. The agent answers the platform's health probe (GET /) and keeps POST /work requests open while this container has jobs."},
		{Name: "protect-key", Shape: Switch, Default: "false", Group: GroupGPU, Help: "Refuse to start ComfyUI if it could read COMFYUME_TS_AUTHKEY from another process, or tamper with the software on the shared volume. Use it with a reusable key. The agent must run as root."},
		{Name: "wake", Shape: Text, Group: GroupGPU, Help: "URL or command that a queue server uses to start GPUs when jobs are waiting. Use a serverless platform's /work URL (one request is kept open per replica), or a command that starts the number of machines in COMFYUME_REPLICAS."},
		{Name: "wake-replicas", Shape: Number, Default: "1", Group: GroupGPU, Help: "Maximum number of containers or machines that --wake starts."},
		{Name: "wake-token", Shape: Text, Secret: true, Group: GroupGPU, Help: "Bearer token for the --wake URL."},
		{Name: "blob-ack", Shape: Number, Default: "1", Words: []string{"1", "2"}, Group: GroupGPU, Help: "Number of servers that must store a result from this machine before it is announced: 1 or 2. With 1, the second copy is made in the background. With 2, results wait for a second storage server even while it is offline, unless the workshop has only one."},
		{Name: "no-progress", Shape: Duration, Default: "10m", Group: GroupGPU, Help: "How long a job can run without progress before it is stopped and ComfyUI is restarted. The timeout is four times as long if the GPU or CPU is still active."},

		{Name: "notify", Shape: List, Group: groupLog, Help: "Where to send notifications about problems that need attention: https://HOST/PATH (a webhook), ntfy://ntfy.sh/TOPIC or smtp://NAME:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS."},
		{Name: "notify-secret", Shape: Text, Secret: true, Group: groupLog, Help: "Secret used to sign webhook notifications."},
		{Name: "notify-after", Shape: Duration, Default: "2m", Group: groupLog, Help: "How long a problem must persist, or stay resolved, before a notification is sent."},
		{Name: "log-level", Shape: Text, Default: "info", Words: []string{"debug", "info", "warn", "error"}, Group: groupLog, Help: "Minimum log level: debug, info, warn or error."},
		{Name: "log-format", Shape: Text, Default: "auto", Words: []string{"auto", "text", "json"}, Group: groupLog, Help: "Log format: auto (text, coloured on a terminal), text or json."},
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
