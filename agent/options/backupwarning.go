package options

import "github.com/ahelme/comfyume/cluster/state"

const keyBackupWarning = "backup-warning"

// BackupWarningDismissed reports whether the warning about missing backups was turned off during this course.
func BackupWarningDismissed(m *state.Machine) bool {
	setting, _ := m.Settings().Option(keyBackupWarning)
	return setting.Value == "off" && setting.At > m.Course().Since
}

func (o *Options) backupWarningRow() row {
	value := "on"
	if n := o.node.Load(); n != nil && n.Core != nil && BackupWarningDismissed(n.Core.Machine) {
		value = "off"
	}
	return row{Setting: Setting{
		Key: keyBackupWarning, Title: "Warn if backups aren't set up", Kind: "choice", Choices: []string{"on", "off"}, Value: value,
		Help: "Without backups, everyone's work can be lost with the server. The warning returns for the next course.",
	}, change: option(keyBackupWarning, func(text string) (string, error) {
		if text != "on" && text != "off" {
			return "", invalid("%q is not a valid choice. Enter on or off.", text)
		}
		return text, nil
	})}
}
