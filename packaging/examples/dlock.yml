# Makes each host join the cluster of first_host, and adds jobs, a service and an alarm: see ANSIBLE in dlock-cluster(7).
# Keep no_log. Without it, Ansible writes the secret code and the variables of jobs into the journal of each host.
- hosts: all
  become: true
  any_errors_fatal: true
  vars:
    first_host: 10.0.0.1
  tasks:
    - name: Create the cluster, and discard its first code
      ansible.builtin.shell:
        cmd: dlockctl create {{ first_host }} --for 1s >/dev/null
        creates: /var/lib/dlock/*/dlock.db
      delegate_to: "{{ first_host }}"
      run_once: true
      when: create | default(false) | bool

    - when: not ansible_check_mode
      block:
        - name: Create an invite
          ansible.builtin.command: dlockctl invite --json --uses 128 --for 10min
          delegate_to: "{{ first_host }}"
          run_once: true
          register: invite
          changed_when: false
          ignore_errors: true
          no_log: true

        - name: Join the cluster
          ansible.builtin.command:
            cmd: dlockctl --json join {{ first_host }} -
            stdin: "{{ (invite.stdout | from_json).code }}"
          when: invite is succeeded
          register: join
          changed_when: join.stdout is search('"changed":true')
          ignore_errors: true
          no_log: true

        - name: Cancel the invite
          ansible.builtin.command: dlockctl invite --cancel {{ (invite.stdout | from_json).id }}
          delegate_to: "{{ first_host }}"
          run_once: true
          when: invite is succeeded
          changed_when: false

        - name: Show the error that no_log hides
          ansible.builtin.fail:
            msg: "{{ join.stderr | default(invite.stderr) }}"
          when: invite is failed or join is failed

    - check_mode: false
      vars:
        dry: "{{ '--print' if ansible_check_mode else '' }}"
        parts:
          - {kind: job, name: backup, rest: "'30 2 * * *' -- /usr/local/sbin/backup.sh", group: backup}
          - {kind: service, name: nginx, rest: "", group: web}
          - {kind: alarm, name: mail, rest: root, group: alarms}
        # Each application has a table of jobs. The hosts in the group of its name get the file NAME.jobs.
        tables:
          - {name: shop, user: www-data}
      module_defaults:
        ansible.builtin.command:
          removes: /var/lib/dlock/*/dlock.db
      block:
        - name: Keep the job's lock for root, while a host has the job
          ansible.builtin.command: >-
            dlockctl --json allow {{ dry }} --yes {{ 'backup root' if groups.backup else '--remove backup' }}
          when: "'backup' in groups"
          run_once: true
          register: done
          changed_when: &changed done.stdout is search('"changed":true')
          failed_when: &unless_absent done.rc != 0 and done.stdout is not search('"changed":false')

        - name: Add what this host should have
          ansible.builtin.command: dlockctl --json {{ item.kind }} add {{ dry }} {{ item.name }} {{ item.rest }}
          loop: "{{ parts | selectattr('group', 'in', group_names) }}"
          register: done
          changed_when: *changed

        - name: Apply the file of jobs, and remove its jobs from the other hosts
          ansible.builtin.command:
            cmd: dlockctl --json job apply {{ dry }} --remove -
            stdin: "{{ lookup('file', 'site.jobs') if 'jobs' in group_names else '# No jobs.' }}"
          when: "'jobs' in groups"
          register: applied
          changed_when: applied.stdout is search('"changed":true')
          ignore_errors: true
          no_log: true

        - name: Deploy each table of jobs
          ansible.builtin.command:
            cmd: &deploy dlockctl --json job apply {{ dry }} --table {{ item.name }} --user {{ item.user }} --remove -
            stdin: "{{ lookup('file', item.name + '.jobs') }}"
          loop: "{{ tables | selectattr('name', 'in', group_names) }}"
          register: deployed
          changed_when: deployed.stdout is search('"changed":true')
          ignore_errors: true
          no_log: true

        - name: Show why a file of jobs was refused
          vars: &about_jobs
            results: "{{ [applied] + deployed.results | default([]) }}"
            messages: "{{ results | map(attribute='stderr_lines', default=[]) | flatten }}"
          ansible.builtin.fail:
            msg: "{{ messages or 'A file of jobs cannot be read.' }}"
          when: applied is failed or deployed is failed

        - name: Show the warnings about jobs
          vars: *about_jobs
          ansible.builtin.debug:
            msg: "{{ messages }}"
          when: messages | length > 0

        - name: Take the other hosts out of each table
          ansible.builtin.command:
            cmd: *deploy
            stdin: "# No jobs."
          loop: "{{ tables | selectattr('name', 'in', groups) | rejectattr('name', 'in', group_names) }}"
          register: done
          changed_when: *changed

        - name: Remove the rest
          ansible.builtin.command: dlockctl --json {{ item.kind }} remove {{ dry }} {{ item.name }}
          loop: "{{ parts | selectattr('group', 'in', groups) | rejectattr('group', 'in', group_names) }}"
          register: done
          changed_when: *changed
          failed_when: *unless_absent
