# A suite as an Indexed Job, for Kubernetes 1.33 or newer. run.sh fills in the image and the run's name.
apiVersion: batch/v1
kind: Job
metadata:
  name: RUN_NAME-shards
spec:
  completionMode: Indexed
  completions: 3 # also in --shard, below
  parallelism: 3
  activeDeadlineSeconds: 14400
  # A red shard is never retried, and does not stop the others.
  backoffLimitPerIndex: 0
  # An evicted or preempted shard is replaced. It resumes, and keeps the verdicts of its finished runs.
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  # Only once the old pod has stopped writing.
  podReplacementPolicy: Failed
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120 # to heal faults and delete tables
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: growler
          image: GROWLER_IMAGE
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # Kubernetes counts from 0, and growler from 1.
          command: [tini, --, sh, -c]
          args:
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              exec growler suite /suite/suite.toml --shard "$shard/3" --resume --out "/results/RUN_NAME/shards/$shard"
          # A server outside the pod needs credentials: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The suite must also set
          # allow-remote = true.
          envFrom:
            - secretRef: { name: growler-credentials, optional: true }
          resources:
            requests: { cpu: "2", memory: 4Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: suite, mountPath: /suite, readOnly: true }
            - { name: results, mountPath: /results }
      volumes:
        - name: suite
          configMap: { name: RUN_NAME }
        - name: results
          persistentVolumeClaim: { claimName: growler-results }
