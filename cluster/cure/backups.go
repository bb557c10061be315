package cure

// Backups on the Connections page.
const (
	SetUpBackups      Cure = "Set up backups on the Connections page, and download the recovery kit."
	BackUpNow         Cure = "Fix the reported problem, then choose Back up now on the Connections page."
	FirstBackup       Cure = "Choose Back up now on the Connections page."
	TestRestore       Cure = "Choose Test restore on the Connections page. You'll need your recovery kit."
	AllowBackupFolder Cure = "`sudo comfyume-agent install --backup-folder=%s`"
)
