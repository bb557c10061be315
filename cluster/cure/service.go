package cure

// Installing and checking the service. These commands need root or a service manager, so the tests
// that run as an ordinary user don't run them.
const (
	SudoDoctor       Cure = "To run all checks: `sudo comfyume-agent doctor`"
	StartService     Cure = "Start it with `sudo systemctl start comfyume`"
	EnableService    Cure = "To start it at boot: `sudo systemctl enable comfyume`"
	FixService       Cure = "Fix that problem, then run `sudo comfyume-agent install` with any flags or secrets that need to change. For the full log: `sudo journalctl -u comfyume`"
	FixLaunchd       Cure = "Fix that problem, then run `comfyume-agent install` with any flags or secrets that need to change. The full log is in ~/Library/Logs/comfyume.log."
	ServiceLog       Cure = "For the full log: `sudo journalctl -u comfyume`"
	RestartAgent     Cure = "Check the agent's log, and restart the agent if this continues."
	InstallService   Cure = "Only this machine was checked. Start the agent, or set it up as a service with `comfyume-agent install`"
	UpgradeInstead   Cure = "To switch to this build safely, run: `sudo %s upgrade %s`"
	InstallRestored  Cure = "To install the service with its original settings, run: `sudo comfyume-agent install --env-file=%s`"
	RenewRestored    Cure = "The restored certificate won't be renewed. To use one that will, such as certbot's, add --tls-cert and --tls-key with its paths."
	RetryCertificate Cure = "The agent keeps trying. Once the cause is fixed, you can retry sooner with: `sudo comfyume-agent install`"
	OwnFolder        Cure = "`sudo chown -R %s: %s`"
	CreateFolderUser Cure = "`sudo useradd --system --shell /usr/sbin/nologin %s; sudo chown -R %s: %s`"
	ReadableKey      Cure = "To give the service its own copy of the certificate, updated at every renewal, run: `sudo comfyume-agent install`"
	OwnStateFolder   Cure = "Make the agent's user the owner of the state folder and its contents (chown -R)."
	TrustedIssuer    Cure = "Use a certificate from a public authority such as Let's Encrypt, with its full chain, unless participants' computers already trust this issuer."
	ControlServer    Cure = "Make sure the firewall allows outgoing TCP on port 443. Also check status.tailscale.com and --control-url, if set. New machines can't join until the control server responds."
	FreeRedirectPort Cure = "Stop the program that is using the port (find it with ss -ltnp), then restart the agent. To turn off the redirect, set --redirect-listen=off."
	OpenAddress      Cure = "Open the workshop's address in a browser on another computer. If it doesn't load, check the domain's DNS record and the firewall."
	SignInLink       Cure = "`comfyume-agent user link %s`"
	InviteGPU        Cure = "`comfyume-agent node invite --gpu`"
	InitBackups      Cure = "`comfyume-agent backup init`"
	AddBackups       Cure = "`comfyume-agent install --backup-to=dir:/mnt/backup`"
)
