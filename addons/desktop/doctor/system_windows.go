package doctor

import (
	"fmt"

	"golang.org/x/sys/windows"
)

// systemVersion names the Windows build, and keeps a report from Wine from passing for one from a real PC.
func systemVersion() string {
	v := windows.RtlGetVersion()
	name := fmt.Sprintf("Windows %d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber)
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() == nil {
		return "Wine, as " + name
	}
	return name
}
