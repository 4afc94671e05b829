// Package redfishtest is a scriptable Redfish service. It is the BMC of one machine over HTTPS, and
// behaves like that of a real vendor. Use it to test a Redfish client, or to emulate a fleet with
// thousands of BMCs in one process.
//
// # What it contains
//
// [New] makes a [Service] from a [Config], which describes the machine, the vendor, and what is
// behind the BMC. The service has a root, a SessionService with sessions, one System with boot
// override and reset, its EthernetInterfaces, a Chassis, a Manager with virtual media, and a
// TaskService, beside which a Lenovo has a JobService. The vendor determines
//
//   - the places of the serial numbers, such as SKU or OEM members;
//   - how boot overrides are written: whether missing properties are lost, whether a mode is
//     refused, whether If-Match is needed, and whether only a settings resource accepts them;
//   - whether the reset types are in the System or in an ActionInfo;
//   - whether virtual media is below the Manager, the System or both, which drives there are, and
//     whether they need an action or a PATCH;
//   - the error answers, and what success looks like.
//
// The vendors are [Supermicro], [SupermicroX10], [Dell], [DellIDRAC10], [HPE], [Lenovo], [AMI],
// [Huawei] (xFusion), [Cisco], [NVIDIA], [OpenBMC], [SushyTools] and [Generic]. If a profile
// follows a public report, its comment names it (project#number). Everything else follows the
// Redfish standard, and not a certain firmware version.
//
// [Habits] are behaviours that BMCs of several vendors have, such as tasks that wait for the next
// boot, an override that stays, or addresses that only the network adapters show. You can add them
// to any profile.
//
// # Your own profile
//
// A [Profile] is data. There are three ways to make one:
//
//   - If the firmware of a known vendor differs, take the vendor's profile, change its fields, and
//     edit its documents with [Profile.With].
//   - If you have a real BMC, dump its documents with the DMTF's Redfish-Mockup-Creator, and read
//     them with [FromDump]. Then set what a dump cannot show, which is how the BMC answers writes:
//     Boot.RequireAll, ETag.Required and so on.
//   - To contribute a new vendor, write a function like [Huawei] and list it in [Profiles]. Start
//     from [Generic], set what differs, and say who reported it. Put the serial numbers of
//     [Hardware] into the vendor's places (Decorate, ExtraFor). All tests with profiles then
//     include it. Use invented serial numbers, because a dump of a real machine does not belong
//     into a repository.
//
// # The machine
//
// Resets control a [Machine]: a virtual machine, an emulated node, or by default a [NullMachine],
// which only stores its state. The next [Machine].PowerOn receives the boot override, HttpBootUri,
// and the image in the virtual drive ([Boot]). An override of Once is then cleared, and Continuous
// stays. With [Config].PowerLag, resets are answered at once, and the System shows PoweringOn or
// PoweringOff for that time. Without it, the machine is switched before the answer.
//
// # Faults
//
// [Service.Inject] makes requests fail: with error answers, late answers, lost connections,
// incomplete answers, writes that are confirmed but not stored, writes that are tasks, power that
// does not change, or dropped tokens. A fault can affect all requests, a number of them, or a
// share. [Config] has faults that depend on time: power lag, self-test (POST), settling after a
// power-off, latency and session timeout. It also has the number of wrong passwords that lock the
// account. [Service.Requests] and the counters show what a client did, without secrets.
//
// # Many services
//
// An idle service is one listener and one goroutine. Use one Profile value for all services of a
// fleet, and certificates of one [Authority], so that clients only need to trust one certificate.
// If there are more services than the process may have listeners, use a [Site].
package redfishtest
