package options

// KeyBackupWarning is the key of the setting that dismisses the warning about missing backups. Its value is on or off.
const KeyBackupWarning = "backup-warning"

func (o *Options) backupWarningRow() row {
	return row{Setting: Setting{
		Key: KeyBackupWarning, Title: "Warn if backups aren't set up", Kind: "choice", Choices: []string{"on", "off"}, Value: o.text(KeyBackupWarning, "on"),
		Help: "Without backups, everyone's work can be lost with the server. Backups that fail are always reported.",
	}, change: option(KeyBackupWarning, func(text string) (string, error) {
		if text != "on" && text != "off" {
			return "", invalid("%q is not a valid choice. Enter on or off.", text)
		}
		return text, nil
	})}
}
