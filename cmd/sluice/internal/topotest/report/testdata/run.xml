<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="sluice test" tests="5" failures="2" errors="1" time="9.000">
  <testsuite name="syslog.test.yaml" tests="4" failures="2" errors="0" time="9.000" skipped="1" timestamp="2026-01-02T03:04:05">
    <testcase name="bodies arrive" classname="syslog.test.yaml" time="0.041" file="syslog.test.yaml" line="3"></testcase>
    <testcase name="errors go to alerts" classname="syslog.test.yaml" time="0.300" file="syslog.test.yaml" line="7">
      <failure message="sink k1 got other events"><![CDATA[syslog.test.yaml:10: sink k1 got other events
      body: disk full
    - topic: alerts
    + topic: logs
]]></failure>
    </testcase>
    <testcase name="a node kill loses nothing" classname="syslog.test.yaml" time="8.340" file="syslog.test.yaml" line="12">
      <failure message="500 events lost, expected 0"><![CDATA[syslog.test.yaml:17: 500 events lost, expected 0
why: they were in memory channel c1 when n1 was killed
fix: keep the channel on disk:
       a1.channels.c1.type = file

events:   3,250 sent, 2,750 delivered, 500 lost, 0 duplicated, 0 out of order
recovery: 520ms
faults:   fail-sink k1 at 2s for 1s
          kill-node n1 at 3s for 1s
timeline: out/kill.svg
seed:     18446744073709551615
replay:   sluice test syslog.test.yaml --seed 18446744073709551615
]]></failure>
      <system-out><![CDATA[events:   3,250 sent, 2,750 delivered, 500 lost, 0 duplicated, 0 out of order
recovery: 520ms
faults:   fail-sink k1 at 2s for 1s
          kill-node n1 at 3s for 1s
timeline: out/kill.svg
seed:     18446744073709551615
replay:   sluice test syslog.test.yaml --seed 18446744073709551615
[[ATTACHMENT|out/kill.svg]]
]]></system-out>
    </testcase>
    <testcase name="later" classname="syslog.test.yaml" time="0.000" file="syslog.test.yaml">
      <skipped message="not selected"></skipped>
    </testcase>
  </testsuite>
  <testsuite name="bad.yaml" tests="1" failures="0" errors="1" time="0.000" skipped="0" timestamp="2026-01-02T03:04:14">
    <testcase name="load the test file" classname="bad.yaml" time="0.000" file="bad.yaml">
      <error message="unknown key &#34;test&#34;; no tests"><![CDATA[bad.yaml:2: unknown key "test"
bad.yaml: no tests
]]></error>
    </testcase>
  </testsuite>
</testsuites>
