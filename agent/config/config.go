package config

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/tailnet/netapi"
	"github.com/ahelme/comfyume/roles/backup"
)

// Secret is a text that no log and no page may show.
type Secret string

func (Secret) String() string { return "(secret)" }

// GoString keeps it out of %#v too.
func (Secret) GoString() string { return "(secret)" }

// LogValue keeps it out of slog.
func (Secret) LogValue() slog.Value { return slog.StringValue("(secret)") }

// MarshalText keeps it out of JSON.
func (Secret) MarshalText() ([]byte, error) { return []byte("(secret)"), nil }

// Config of an Agent. Load and Values.Config make one from flags and environment.
type Config struct {
	Roles    []cluster.Role
	Dev      bool
	StateDir string
	Hostname string        // "" asks the operating system
	Grace    time.Duration // how long stopping may take; 0 = 30 s

	Network      string // "tailnet" or "loopback"; "" = tailnet, with Dev no other nodes
	LoopbackDir  string // folder in which loopback agents meet
	Vote         consensus.Vote
	Form         bool
	Profile      consensus.Profile
	ControlURL   string
	TailnetPort  int // UDP; 0 = chosen at the first start
	AdminLogins  []string
	AuthKey      Secret
	ClientSecret Secret
	TailnetAPI   string // where keys are minted; "" = Tailscale's own
	// Joined is a network to use in place of a new one, for tests. It is closed
	// with the agent.
	Joined netapi.Network
	// SiteListener and GatewayListener replace the TCP ports, for tests in virtual time.
	SiteListener, GatewayListener net.Listener
	// LogClock replaces the clock that stamps log entries and backups, for tests.
	LogClock func() time.Time

	SiteListen     string // host:port, port 0 takes a free one; "" = 127.0.0.1:7180 or the next free one
	SiteFixed      bool   // SiteListen was chosen by somebody: a taken port is an error
	GatewayListen  string // host:port, port 0 takes a free one
	Domain         string // name under which browsers reach the gateway, "" = not known
	WebNames       []string
	TLSCert        string // PEM files; see ServesTLS
	TLSKey         string
	DisableHTTP2   bool
	DisableBBR     bool
	RedirectListen string // host:port, "off", or "" = :80 beside a gateway with a certificate on 443
	MaxQueueDepth  uint64 // waiting jobs; 0 = no limit
	MaxBody        int64  // bytes; 0 = the gateway's own

	ACMEAcceptTerms bool // see AutoCertificate
	ACMEEmail       string
	ACMEDirectory   string
	ACMEClient      *http.Client // for tests; nil uses the default

	Users         int    // accounts made when none are given
	UserPrefix    string //
	HTPasswd      string // file, "" = none
	AdminUsername string
	AdminPassword Secret                  // "" = made once
	Participants  map[cluster.User]Secret // from USER_CREDENTIALS_…; wins over HTPasswd

	FrontendVersion string
	FrontendWheel   string // local file, "" = from the index
	WheelDir        string // folder with wheels, "" = none
	FrontendSHA256  string
	FrontendOnline  bool
	PackageIndex    string   // "" = the public one
	NodeWeb         []string // packs of custom nodes whose scripts pages get

	NodeDocs, OfficialTemplates bool   // served, beside the workshop's own
	Templates                   string // folder, "" = our own few
	DefaultTemplate             string

	ComfyUIURLs []string // none with Dev and no ComfyUIDir: sketch

	ComfyUIMemory int64 // bytes for all ComfyUIs that are started here; 0 chooses, and Unlimited sets no limit

	ComfyUILandlock bool // restrict the files that a ComfyUI started here can open, if the kernel can

	ComfyUIDir     string   // folder of a ComfyUI to start here, "" = none
	ComfyUIPython  string   // "" = the folder's own
	ComfyUIArgs    string   // more arguments, separated by spaces
	ComfyUIPort    int      // of the first process
	ComfyUIUser    string   // OS user, "" = chosen
	ComfyUIEnv     []string // keys of the environment that it gets besides the harmless ones
	ComfyUIVersion string   // that is installed, or demanded of one that is there; "" or "latest" = any
	ComfyUISource  string   // Git repository
	Share          string   // mount point, "" = none
	PackRegistry   string
	WorkersPerGPU  int
	PaidWorkers    int      // the most workers of a machine for paid services; 0 on any other
	PaidPass       Secret   // from its invitation
	ModelDirs      []string // folders with checkpoints/, loras/ and so on
	LocalModels    string   // replaces the default models folder if that cannot be created on the share; "" = none does
	HFToken        Secret
	CivitaiToken   Secret
	HuggingFaceURL string        // origin of a mirror, "" = none
	CivitaiURL     string        // likewise
	NoProgress     time.Duration // 0 = the worker's own
	BlobAck        int           // how many servers must store a result before it is announced

	Price        jobs.Price
	IdleAfter    time.Duration
	IdleHook     string // "" = none
	DeadManAfter time.Duration
	DeadManHook  string // "" = none
	SpotNotice   string // file or address, "" = none

	ProbeListen string          // host:port, "" = nowhere
	ProtectKey  bool            // start ComfyUI only if it cannot read AuthKey
	BackupTo    []backup.Target // where backups go
	BackupEvery time.Duration
	KeepKeys    backup.Keys // of buckets
	DrillEvery  time.Duration
	VerifyEvery time.Duration  // 0 turns background verification off
	RecoveryKey Secret         // of backups; "" = it is given when it is needed
	Given       Secret         // what was set, as KEY=value lines; goes into backups, encrypted
	Shown       []ShownSetting // all settings with their origins, for people; nil: they came otherwise

	BackupFolder  string   // that the service may write to, for a target on the Connections page
	LegacyBuckets []string // never written to

	OffloadFiles bool // move older files to the backup bucket when the disk is short

	RetainOutputs, RetainTemp, RetainTrash, RetainDamaged time.Duration // 0: results for ever, others as they are by default

	Wake         string // address or command, "" = none
	WakeReplicas int
	WakeToken    Secret

	// Notify tells the service manager that started this process, which waits
	// Watchdog for each sign of life; see ServiceManager. nil: there is none.
	Notify   func(state string) error
	Watchdog time.Duration

	VerdaID, VerdaSecret Secret
	VerdaURL             string
	NotifyTo             []Secret
	NotifySecret         Secret
	NotifyAfter          time.Duration

	LogLevel  slog.Level
	LogFormat string
	Logger    *slog.Logger // nil: slog.Default
	Version   string       // of this build, for pages
}

// Core reports whether the node holds the table; one that only runs jobs does not.
func (c *Config) Core() bool {
	return c.Has(cluster.Queue) || c.Has(cluster.Gateway) || c.Has(cluster.Backup)
}

// Keeps reports whether the node holds a copy of every file.
func (c *Config) Keeps() bool { return c.Has(cluster.Gateway) || c.Has(cluster.Backup) }

// Has reports whether the node plays a role.
func (c *Config) Has(r cluster.Role) bool { return slices.Contains(c.Roles, r) }

// Tag is how this node is known on the network.
func (c *Config) Tag() string {
	if c.Core() {
		return cluster.TagCore
	}
	return cluster.TagGPU
}

// Config reads the values into a Config and checks it.
func (v *Values) Config() (Config, error) {
	c := Config{
		Dev: must(parseSwitch(v.Text("dev"))), StateDir: Absolute(v.Text("state-dir")), Hostname: v.Text("hostname"),
		Grace: must(parseDuration(v.Text("grace"))), SiteListen: v.Text("site-listen"), SiteFixed: v.Given("site-listen"),
		Domain: strings.ToLower(v.Text("domain")), WebNames: parseList(v.Text("web-names")), TLSCert: Absolute(v.Text("tls-cert")), TLSKey: Absolute(v.Text("tls-key")), RedirectListen: v.Text("redirect-listen"),
		DisableBBR:    must(parseSwitch(v.Text("disable-bbr"))),
		DisableHTTP2:  must(parseSwitch(v.Text("disable-http2"))),
		GatewayListen: v.Text("gateway-listen"), MaxQueueDepth: must(parseNumber(v.Text("max-queue-depth"))),
		MaxBody: must(ParseSize(v.Text("max-body"))), Users: int(must(parseNumber(v.Text("num-users")))),
		UserPrefix: v.Text("user-prefix"), HTPasswd: Absolute(v.Text("htpasswd")), AdminUsername: v.Text("admin-username"),
		AdminPassword: Secret(v.Text("admin-password")), FrontendVersion: v.Text("frontend-version"),
		FrontendWheel: Absolute(v.Text("frontend-wheel")), WheelDir: Absolute(v.Text("wheel-dir")), FrontendSHA256: strings.ToLower(v.Text("frontend-sha256")), FrontendOnline: must(parseSwitch(v.Text("frontend-online"))),
		PackageIndex: v.Text("package-index"), Templates: Absolute(v.Text("templates")), DefaultTemplate: v.Text("default-template"),
		ComfyUIURLs: parseList(v.Text("comfyui-url")), NodeWeb: parseList(v.Text("node-web")),
		NodeDocs: must(parseSwitch(v.Text("node-docs"))), OfficialTemplates: must(parseSwitch(v.Text("official-templates"))), LogFormat: v.Text("log-format"),
		ComfyUIDir: Absolute(v.Text("comfyui-dir")), ComfyUIPython: v.Text("comfyui-python"), ComfyUIArgs: v.Text("comfyui-args"), ComfyUIPort: int(must(parseNumber(v.Text("comfyui-port")))),
		ComfyUIUser: v.Text("comfyui-user"), ComfyUIEnv: parseList(v.Text("comfyui-env")), ComfyUIVersion: v.Text("comfyui-version"), WorkersPerGPU: int(must(parseNumber(v.Text("workers-per-gpu")))),
		BlobAck: int(must(parseNumber(v.Text("blob-ack")))), NoProgress: must(parseDuration(v.Text("no-progress"))), ComfyUILandlock: must(parseSwitch(v.Text("comfyui-landlock"))),
		IdleAfter: must(parseDuration(v.Text("idle-after"))), IdleHook: v.Text("idle-hook"), DeadManAfter: must(parseDuration(v.Text("dead-man-after"))),
		DeadManHook: v.Text("dead-man-hook"), SpotNotice: v.Text("spot-notice"),
		BackupEvery: must(parseDuration(v.Text("backup-every"))), DrillEvery: must(parseDuration(v.Text("drill-every"))), Given: Secret(v.Lines()), Shown: v.Shown(),
		OffloadFiles:  must(parseSwitch(v.Text("offload-files"))),
		VerifyEvery:   must(optionalDuration(v.Text("verify-every"))),
		RetainOutputs: must(optionalDuration(v.Text("retain-outputs"))), RetainTemp: must(parseDuration(v.Text("retain-temp"))),
		RetainTrash: must(parseDuration(v.Text("retain-trash"))), RetainDamaged: must(parseDuration(v.Text("retain-damaged"))),
		ProtectKey:  must(parseSwitch(v.Text("protect-key"))),
		ProbeListen: v.Text("probe-listen"), Wake: v.Text("wake"), WakeReplicas: int(must(parseNumber(v.Text("wake-replicas")))), WakeToken: Secret(v.Text("wake-token")),
		Network: v.Text("network"), LoopbackDir: Absolute(v.Text("loopback-dir")), Vote: consensus.Vote(v.Text("voter")), Form: must(parseSwitch(v.Text("form"))),
		Profile: consensus.Profile(v.Text("raft-profile")), ControlURL: v.Text("control-url"), AdminLogins: parseList(v.Text("admin-login")),
		AuthKey: Secret(v.Text("ts-authkey")), ClientSecret: Secret(v.Text("ts-client-secret")), HFToken: Secret(v.Text("hf-token")), CivitaiToken: Secret(v.Text("civitai-token")),
		TailnetAPI: v.Text("control-url"), ComfyUISource: v.Text("comfyui-source"), Share: Absolute(v.Text("share")), PackRegistry: v.Text("pack-registry"),
		HuggingFaceURL: strings.TrimRight(v.Text("huggingface-url"), "/"), CivitaiURL: strings.TrimRight(v.Text("civitai-url"), "/"),
		VerdaID: Secret(v.Text("verda-client-id")), VerdaSecret: Secret(v.Text("verda-client-secret")), VerdaURL: v.Text("verda-url"),
		PaidWorkers: int(must(parseNumber(v.Text("paid-workers")))), PaidPass: Secret(v.Text("paid-pass")),
		TailnetPort:  int(must(parseNumber(v.Text("tailnet-port")))),
		NotifySecret: Secret(v.Text("notify-secret")), NotifyAfter: must(parseDuration(v.Text("notify-after"))),
		ACMEAcceptTerms: must(parseSwitch(v.Text("acme-accept-terms"))), ACMEEmail: v.Text("acme-email"), ACMEDirectory: v.Text("acme-directory"),
	}
	memory, memoryErr := parseComfyUIMemory(v.Text("comfyui-memory"))
	if memoryErr != nil {
		return Config{}, memoryErr
	}
	c.ComfyUIMemory = memory
	for _, to := range parseList(v.Text("notify")) {
		c.NotifyTo = append(c.NotifyTo, Secret(to))
	}
	if err := c.LogLevel.UnmarshalText([]byte(v.Text("log-level"))); err != nil {
		return Config{}, cluster.Errorf(cluster.Invalid, "--log-level: %v", err)
	}
	if c.Dev && c.AuthKey != "" {
		v.Notes = append(v.Notes, "COMFYUME_TS_AUTHKEY is ignored because --dev runs on a single machine")
	}
	for _, d := range parseList(v.Text("models-dir")) {
		c.ModelDirs = append(c.ModelDirs, Absolute(d))
	}
	if err := v.backupTo(&c); err != nil {
		return Config{}, err
	}
	var err error
	if c.Price, err = ParsePrice(v.Text("gpu-price")); err != nil {
		return Config{}, cluster.Errorf(cluster.Invalid, "--gpu-price=%s: %v", v.Text("gpu-price"), err)
	}
	if c.Roles, err = cluster.ParseRoles(v.Text("roles")); err != nil {
		return Config{}, err
	}
	if c.Participants, err = Participants(v.Credentials); err != nil {
		return Config{}, err
	}
	c.defaultComfyUI()
	if len(c.ModelDirs) == 0 && c.UsualModels() != "" {
		c.ModelDirs = []string{c.UsualModels()}
		if c.Share != "" && c.Starts() && len(c.ComfyUIURLs) == 0 {
			c.LocalModels = filepath.Join(c.Rooms(), "local-models")
		}
	}
	return c, c.Validate()
}

// Participants reads NAME:PASSWORD values.
func Participants(rows []Value) (map[cluster.User]Secret, error) {
	out := map[cluster.User]Secret{}
	for _, r := range rows {
		name, password, ok := strings.Cut(r.Text, ":")
		switch u := cluster.User(name); {
		case !ok || password == "":
			return nil, cluster.Errorf(cluster.Invalid, "%s must be NAME:PASSWORD", r.Key)
		case !u.Valid():
			return nil, cluster.Errorf(cluster.Invalid, "%s: the username before the colon must be 1 to 64 letters, digits, '-', '_' or '.', starting with a letter or digit", r.Key)
		case out[u] != "":
			return nil, cluster.Errorf(cluster.Invalid, "%s: the username %s is defined twice", r.Key, u)
		case len(password) > maxPassword:
			return nil, cluster.Errorf(cluster.Invalid, "%s: the password is over %d bytes long", r.Key, maxPassword)
		default:
			out[u] = Secret(password)
		}
	}
	return out, nil
}

// maxPassword is what bcrypt takes, in bytes.
const maxPassword = 72

// Validate refuses what cannot work, with the cure in the sentence.
func (c *Config) Validate() error {
	bad := func(format string, args ...any) error { return cluster.Errorf(cluster.Invalid, format, args...) }
	switch {
	case len(c.Roles) == 0:
		return bad("specify this machine's roles, e.g. --roles=gateway,queue,gpu, or use --dev to run a complete workshop locally (see --help)")
	case c.Dev && (!c.Has(cluster.Queue) || !c.Has(cluster.Gateway)):
		return bad("--dev --roles=%s: a single-machine workshop needs the queue and gateway roles", JoinRoles(c.Roles))
	case c.Form && !c.Has(cluster.Queue):
		return bad("--form --roles=%s: only a server with the queue role can create a workshop", JoinRoles(c.Roles))
	case c.Has(cluster.GPU) && !c.Dev && len(c.ComfyUIURLs) == 0 && !c.Starts():
		return bad("the gpu role needs ComfyUI: use --comfyui-version=latest to install it, --comfyui-dir=FOLDER to start an existing installation, or --comfyui-url=http://127.0.0.1:8188 to connect to a running one (--comfyui-url=sketch uses the built-in simulator)")
	case !c.Has(cluster.GPU) && len(c.ComfyUIURLs) > 0:
		return bad("--comfyui-url requires the gpu role: add gpu to --roles=%s, or remove the flag", JoinRoles(c.Roles))
	case !c.Has(cluster.GPU) && c.ProbeListen != "":
		return bad("--probe-listen is for serverless GPU containers: add gpu to --roles=%s, or remove the flag", JoinRoles(c.Roles))
	case c.RetainTrash > 0 && c.RetainTrash < time.Hour:
		return bad("--retain-trash=%s: must be at least one hour, e.g. 24h", c.RetainTrash)
	case len(c.BackupTo) > 0 && !c.Keeps():
		return bad("--backup-to=%s: requires the gateway or backup role; other roles do not store all the files needed for a backup", c.BackupTo[0].Spec)
	case len(c.BackupTo) > 0 && c.BackupEvery < time.Second:
		return bad("--backup-every=%s: must be at least one second, e.g. 5m", c.BackupEvery)
	case c.VerifyEvery != 0 && c.VerifyEvery < time.Second:
		return bad("--verify-every=%s: must be at least one second, e.g. 168h, or 0 to turn it off", c.VerifyEvery)
	case c.Wake != "" && !c.Has(cluster.Queue):
		return bad("--wake requires the queue role, which is not in --roles=%s: set it on a queue server instead", JoinRoles(c.Roles))
	case !c.Has(cluster.GPU) && c.ComfyUIDir != "":
		return bad("--comfyui-dir requires the gpu role: add gpu to --roles=%s, or remove the flag", JoinRoles(c.Roles))
	case c.Starts() && (c.WorkersPerGPU < 1 || c.WorkersPerGPU > 3):
		return bad("--workers-per-gpu=%d: must be between 1 and 3", c.WorkersPerGPU)
	case c.PaidWorkers > MaxPaidWorkers:
		return bad("--paid-workers=%d: a machine runs at most %d workers", c.PaidWorkers, MaxPaidWorkers)
	case c.PaidWorkers > 0 && c.Core():
		return bad("--paid-workers needs a separate machine with --roles=gpu, not a server")
	case c.Starts() && (c.ComfyUIPort < 1 || c.ComfyUIPort > 65000):
		return bad("--comfyui-port=%d: must be between 1 and 65000", c.ComfyUIPort)
	case c.TailnetPort < 0 || c.TailnetPort > 65535:
		return bad("--tailnet-port=%d: must be between 0 and 65535", c.TailnetPort)
	case len(c.NotifyTo) > 0 && !c.Core():
		return bad("--notify only works on a server that stores workshop data: set it on a gateway or queue server instead")
	case c.VerdaURL != "" && !safeForCredentials(c.VerdaURL):
		return bad("--verda-url: use an https address such as https://api.verda.com/v1; http is allowed only on this machine, e.g. http://127.0.0.1:9000/v1")
	case !validMirror(c.HuggingFaceURL) || !validMirror(c.CivitaiURL):
		return bad("--huggingface-url and --civitai-url: use an https address without a path; http is allowed only on this machine, e.g. http://127.0.0.1:9000")
	case c.StateDir == "":
		return bad("--state-dir is empty: specify a folder")
	case c.AdminUsername == "" || !cluster.User(c.AdminUsername).Valid():
		return bad("ADMIN_USERNAME=%s: use up to 64 letters, digits, '-', '_' or '.', starting with a letter or digit", c.AdminUsername)
	case len(c.AdminPassword) > maxPassword:
		return bad("ADMIN_PASSWORD is over %d bytes long", maxPassword)
	case c.Users > 999:
		return bad("--num-users=%d: the maximum is 999", c.Users)
	case !cluster.User(c.UserPrefix + "001").Valid():
		return bad("--user-prefix=%s: use up to 61 letters, digits, '-', '_' or '.', starting with a letter or digit", c.UserPrefix)
	}
	if _, err := operations.ParseVersion(c.ComfyUIVersion); c.Installs() && c.ComfyUIVersion != operations.Latest && err != nil {
		return bad("--comfyui-version: %v", err)
	}
	for _, arg := range strings.Fields(c.ComfyUIArgs) {
		name, _, _ := strings.Cut(arg, "=")
		if slices.Contains([]string{"--listen", "--port", "--multi-user", "--tls-keyfile", "--tls-certfile", "--enable-cors-header", "--extra-model-paths-config"}, name) {
			return bad("--comfyui-args: %s is managed by the agent, which keeps ComfyUI private to this machine; use --comfyui-port and --models-dir to set its port and model folders", name)
		}
	}
	for u := range c.Participants {
		if err := CheckName(u, cluster.User(c.AdminUsername)); err != nil {
			return err
		}
	}
	for _, a := range []struct{ flag, addr string }{{"gateway-listen", cmp.Or(c.GatewayListen, devGatewayListen)}, {"site-listen", cmp.Or(c.SiteListen, DefaultSite)}} {
		if _, _, err := net.SplitHostPort(a.addr); err != nil {
			return bad("--%s=%s: use HOST:PORT, e.g. 127.0.0.1:8800 or :443", a.flag, a.addr)
		}
	}
	for _, u := range c.ComfyUIURLs {
		if u == SketchURL {
			continue
		}
		if p, err := url.Parse(u); err != nil || p.Host == "" || p.Scheme != "http" && p.Scheme != "https" {
			if strings.Contains(strings.Join(c.ComfyUIURLs, ","), "@") { // what cannot be read may be a password
				return bad("--comfyui-url: use an address such as http://NAME:PASSWORD@127.0.0.1:8188, and encode @ : / # ? %% and commas in the password as %%40 %%3A %%2F %%23 %%3F %%25 %%2C")
			}
			return bad("--comfyui-url=%s: use an address such as http://127.0.0.1:8188", u)
		}
	}
	return c.validateGateway()
}

func (c *Config) validateGateway() error {
	name, err := url.Parse("https://" + c.Domain)
	switch {
	case c.Domain != "" && (err != nil || name.Hostname() != c.Domain || strings.ContainsAny(c.Domain, "@:*[")):
		return cluster.Errorf(cluster.Invalid, "--domain=%s: use only a host name, e.g. comfy.example.net", c.Domain)
	case (c.TLSCert == "") != (c.TLSKey == ""):
		return cluster.Errorf(cluster.Invalid, "--tls-cert and --tls-key must be used together: set both (SSL_CERT_PATH and SSL_KEY_PATH) or neither")
	}
	for _, n := range c.WebNames {
		if !sitename.Valid(n) {
			return cluster.Errorf(cluster.Invalid, "--web-names=%s: use only host names, e.g. studio.lan", n)
		}
	}
	if addr := c.RedirectListen; addr != "" && addr != RedirectOff {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return cluster.Errorf(cluster.Invalid, "--redirect-listen=%s: use HOST:PORT, e.g. :80, or off", addr)
		}
		if !c.ServesTLS() {
			return cluster.Errorf(cluster.Invalid, "--redirect-listen=%s redirects browsers to HTTPS, but there is no certificate: set --tls-cert and --tls-key", addr)
		}
	}
	return c.validateACME()
}

// SketchURL stands for our own small ComfyUI in place of an address.
const SketchURL = "sketch"

// DefaultSite is where the site listens when nobody says.
const DefaultSite = "127.0.0.1:7180"

// JoinRoles writes roles as the setting has them: "gateway,gpu".
func JoinRoles(rs []cluster.Role) string {
	words := make([]string, len(rs))
	for i, r := range rs {
		words[i] = string(r)
	}
	return strings.Join(words, ",")
}

func parseSwitch(s string) (bool, error) {
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, errors.New("use true or false")
	}
	return b, nil
}

func parseNumber(s string) (uint64, error) {
	n, err := typed.Count(s)
	return uint64(n), err //nolint:gosec // never negative
}

// optionalDuration is 0 if s is empty or zero.
func optionalDuration(s string) (time.Duration, error) {
	if s == "" {
		return 0, nil
	}
	return typed.Duration(s, 0)
}

func parseDuration(s string) (time.Duration, error) {
	d, err := typed.Duration(s, 0)
	if err == nil && d == 0 {
		err = errors.New("use a duration greater than zero, such as 30s or 2m")
	}
	return d, err
}

// ParseSize reads a number of bytes greater than zero.
func ParseSize(s string) (int64, error) {
	n, err := typed.StartupSize(s)
	if err == nil && n == 0 {
		err = errors.New("use a size greater than zero, such as 64MiB or 10GB")
	}
	return n, err
}

func parseList(s string) []string {
	var out []string
	for part := range strings.SplitSeq(s, ",") {
		if part = strings.TrimSpace(part); part != "" && !slices.Contains(out, part) {
			out = append(out, part)
		}
	}
	return out
}

// Absolute is path from the root on, "" if it is empty.
func Absolute(path string) string {
	if path == "" {
		return ""
	}
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}

// must drops an error that Load has already ruled out: it checks every text
// that somebody gave, and the defaults are checked by a test.
func must[T any](v T, err error) T {
	if err != nil {
		panic("agent: " + err.Error())
	}
	return v
}
