package courses

import "github.com/ahelme/comfyume/cluster/state"

// BackupWarningKey names the setting that turns off the warning about missing backups.
const BackupWarningKey = "backup-warning"

// BackupWarningDismissed reports whether the warning about missing backups was turned off during this course.
func BackupWarningDismissed(m *state.Machine) bool {
	setting, _ := m.Settings().Option(BackupWarningKey)
	return setting.Value == "off" && setting.At > m.Course().Since
}
