package options

import "github.com/ahelme/comfyume/agent/internal/courses"

func (o *Options) backupWarningRow() row {
	value := "on"
	if n := o.node.Load(); n != nil && n.Core != nil && courses.BackupWarningDismissed(n.Core.Machine) {
		value = "off"
	}
	return row{Setting: Setting{
		Key: courses.BackupWarningKey, Title: "Warn if backups aren't set up", Kind: "choice", Choices: []string{"on", "off"}, Value: value,
		Help: "Without backups, everyone's work can be lost with the server. The warning returns for the next course.",
	}, change: option(courses.BackupWarningKey, func(text string) (string, error) {
		if text != "on" && text != "off" {
			return "", invalid("%q is not a valid choice. Enter on or off.", text)
		}
		return text, nil
	})}
}
